<?php
// origin.py for PHP-FPM. The file `text` beside this script has TEXT of content.py.
function part($seed, $offset, $size) {
    return file_get_contents('text', false, null, ($seed * 7919 + $offset) % 1000003, $size);
}

[$seed, $size] = sscanf($_SERVER['PATH_INFO'], '/%d-%d');
$body = file_get_contents('php://input');
header('X-Server: php');
header('X-Received: ' . ($body === part($seed, 0, strlen($body)) ? strlen($body) : 'wrong'));
header('Content-Type: ' . (str_ends_with($_SERVER['PATH_INFO'], 'txt') ? 'text/plain' : 'image/png'));
for ($offset = 0; $offset < $size; $offset += 65536) {
    echo part($seed, $offset, min(65536, $size - $offset));
}
