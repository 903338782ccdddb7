// Node exposes posix_fadvise(2) only as a system call of WASI, which JavaScript can call without a WebAssembly module.
import type * as Wasi from 'node:wasi'
import { errorMessage } from '@millrace/base'

/** WASI's numbers for POSIX_FADV_RANDOM, which turns readahead off, and for POSIX_FADV_DONTNEED. */
const ADVICE = { random: 2, dontNeed: 4 } as const
/** The unit in which getrusage(2) counts input on Linux. */
const BLOCK_BYTES = 512

declare const WebAssembly: { readonly Memory: new (pages: { initial: number; maximum: number }) => object }
type Advise = (...args: [fd: number, at: bigint, bytes: bigint, advice: number]) => number

let loaded: { readonly WASI: typeof Wasi.WASI; readonly memory: object } | null | undefined

/**
 * Calls posix_fadvise, where the system has it. A length of 0 means the rest of the file. Returns false if the call
 * fails or this process cannot use WASI, as with `--jitless` or `--permission`.
 */
export function advise(fd: number, advice: keyof typeof ADVICE, { at = 0, bytes = 0 } = {}): boolean {
  if (loaded === undefined) loaded = load()
  if (loaded === null) return false
  try {
    // The instance only borrows the descriptor, and does not close it when it is collected.
    const wasi = new loaded.WASI({ version: 'preview1', stdin: fd, stdout: fd, stderr: fd })
    wasi.initialize({ exports: { memory: loaded.memory } })
    return (wasi.wasiImport['fd_advise'] as Advise)(0, BigInt(at), BigInt(bytes), ADVICE[advice]) === 0
  } catch {
    return false
  }
}

/** Returns how many bytes this process has read from devices, as opposed to the page cache. */
export function deviceReadBytes(): number {
  return process.resourceUsage().fsRead * BLOCK_BYTES
}

function load(): NonNullable<typeof loaded> | null {
  try {
    const { WASI } = withoutWarnings(() => process.getBuiltinModule('node:wasi'))
    // The permission model refuses only when an instance is created.
    void new WASI({ version: 'preview1' })
    return { WASI, memory: new WebAssembly.Memory({ initial: 1, maximum: 1 }) }
  } catch (error) {
    process.emitWarning(
      `The kernel's readahead cannot be turned off, so replays may delay producers: ${errorMessage(error)}. ` +
        'Allow this process to use WebAssembly and WASI, or set read_ahead_kb of its disks to 0.',
      { type: 'MillraceWarning', code: 'MILLRACE_NO_FADVISE' },
    )
    return null
  }
}

/** Hides the warning that WASI is experimental, which an operator could not act on. */
function withoutWarnings<T>(run: () => T): T {
  const emitWarning: unknown = Reflect.get(process, 'emitWarning')
  process.emitWarning = () => undefined
  try {
    return run()
  } finally {
    Reflect.set(process, 'emitWarning', emitWarning)
  }
}
