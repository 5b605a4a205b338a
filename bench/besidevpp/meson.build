shared_module('huge_pages', 'huge_pages.c', name_prefix: '')
