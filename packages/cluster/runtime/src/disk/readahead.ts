// Node exposes posix_fadvise(2) only as a system call of WASI, which JavaScript can call without a WebAssembly module.
import type { WASI } from 'node:wasi'

/** WASI's number for POSIX_FADV_RANDOM. */
const ADVICE_RANDOM = 2
/** The unit in which getrusage(2) counts input on Linux. */
const BLOCK_BYTES = 512

declare const WebAssembly: { readonly Memory: new (pages: { initial: number; maximum: number }) => object }
type Advise = (...args: [fd: number, at: bigint, bytes: bigint, advice: number]) => number

let loaded: { readonly WASI: typeof WASI; readonly memory: object } | null | undefined

/**
 * Tells the kernel to read no more than is requested through this descriptor. Returns false if this process cannot use
 * WASI, as with `--jitless` or `--permission`. Systems without posix_fadvise ignore the advice.
 */
export function disableReadahead(fd: number): boolean {
  if (loaded === undefined) loaded = load()
  if (loaded === null) return false
  try {
    // The instance only borrows the descriptor, and does not close it when it is collected.
    const wasi = new loaded.WASI({ version: 'preview1', stdin: fd, stdout: fd, stderr: fd })
    wasi.initialize({ exports: { memory: loaded.memory } })
    return (wasi.wasiImport['fd_advise'] as Advise)(0, 0n, 0n, ADVICE_RANDOM) === 0
  } catch {
    return false
  }
}

/** Returns how many bytes this process has read from devices, as opposed to the page cache. */
export function deviceReadBytes(): number {
  return process.resourceUsage().fsRead * BLOCK_BYTES
}

function load(): NonNullable<typeof loaded> | null {
  // Loading the module prints an ExperimentalWarning, which would end up among the JSON lines of a node's log.
  const emitWarning: unknown = Reflect.get(process, 'emitWarning')
  process.emitWarning = () => undefined
  try {
    const memory = new WebAssembly.Memory({ initial: 1, maximum: 1 })
    return { WASI: process.getBuiltinModule('node:wasi').WASI, memory }
  } catch {
    return null
  } finally {
    Reflect.set(process, 'emitWarning', emitWarning)
  }
}
