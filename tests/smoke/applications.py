"""PHP-FPM and uWSGI with configurations of their own. `address` is a path, or HOST:PORT."""

import glob
import os
import pathlib

from lab import find_program

# Five processes, as in Debian. PHP's own guard is off, so that tests show what Weir prevents.
POOL = """\
[global]
error_log = /proc/self/fd/2
[www]
user = root
listen = {address}
listen.backlog = {backlog}
pm = static
pm.max_children = 5
ping.path = /ping
security.limit_extensions =
php_value[session.save_path] = {folder}
php_admin_value[sys_temp_dir] = {folder}
"""


def start_php(namespace, address, backlog=511):
    lab = namespace.lab
    pool = pathlib.Path(lab.path(f"php-{os.path.basename(address)}.conf"))
    pool.write_text(POOL.format(address=address, backlog=backlog, folder=lab.folder), "ascii")
    process = namespace.start("php", max(glob.glob("/usr/sbin/php-fpm*")), "--nodaemonize",
                              "--allow-to-run-as-root", "--fpm-config", str(pool))
    process.wait_for_words("ready to handle connections")
    return process


def start_uwsgi(namespace, file, *addresses):
    process = namespace.start(
        "uwsgi", find_program("uwsgi"), "--plugin", "python3", "--wsgi-file", file, "--die-on-term",
        "--disable-logging", *(f"--socket={address}" for address in addresses))
    process.wait_for_words("spawned uWSGI worker")
    return process
