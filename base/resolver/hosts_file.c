// Reads hosts(5) as glibc does: a name has the addresses of the lines that list it. Some versions
// of c-ares would add those of all lines that share an alias with them.

#include "base/resolver/resolver_priv.h"

#define SPACES " \t\r"

bool resolver_hosts_next(const char **text, const char *name, struct ip_address *address)
{
    while (**text) {
        const char *word = *text + strspn(*text, SPACES);
        const char *end = strchrnul(word, '\n');
        *text = end + (*end == '\n');
        char first[IP_TEXT_SIZE] = "";
        size_t size = strcspn(word, SPACES "#\n");
        memcpy(first, word, size < sizeof(first) ? size : 0);
        while (size > 0) {
            word += size + strspn(word + size, SPACES);
            size = strcspn(word, SPACES "#\n");
            if (strncasecmp(word, name, size) == 0 && !name[size] && !ip_parse(first, address))
                return true;
        }
    }
    return false;
}
