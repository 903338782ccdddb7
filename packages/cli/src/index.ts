export { runCommandLine } from './command-line.ts'
export { heapFlags } from './heap-flags.ts'
