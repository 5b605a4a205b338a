# Makes an executable a Valgrind tool that can run the data plane. Valgrind cannot run AVX-512,
# which a native build may use.
valgrind_dep = dependency('valgrind', required: false, include_type: 'system')
has_valgrind_tools = valgrind_dep.found() and get_option('cpu') == 'x86-64-v3' and not sanitized
if has_valgrind_tools
  valgrind_tool_dep = declare_dependency(sources: files('syscalls.c'), dependencies: valgrind_dep,
    compile_args: ['-DVGA_amd64', '-DVGO_linux', '-DVGP_amd64_linux', '-fno-stack-protector',
      '-fno-lto'])
  valgrind_tool_link_args = ['-fuse-ld=bfd', '-static', '-nostdlib', '-Wl,-u,_start',
    '-L' + valgrind_dep.get_variable('libdir') / 'valgrind', '-lcoregrind-amd64-linux',
    '-lvex-amd64-linux', '-lgcc', '-lgcc-sup-amd64-linux',
    '-Wl,-Ttext-segment=' + valgrind_dep.get_variable('valt_load_address'),
    '-Wl,--wrap=vgModuleLocal_get_linux_syscall_entry']

  macro_programs += executable('instructions-amd64-linux', 'instructions.c',
    dependencies: valgrind_tool_dep, link_args: valgrind_tool_link_args, pie: false)
endif
