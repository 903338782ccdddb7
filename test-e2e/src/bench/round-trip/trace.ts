// Records the system calls of running nodes at the kernel's tracepoints. The nodes need no code for this, so any version of them can be traced.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readlinkSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import type { Span } from './timeline.ts'

const CALLS = ['epoll_pwait', 'read', 'write', 'writev', 'pwrite64', 'pwritev']
/** A `perf` that is older than the kernel prints the arguments of some calls as `fd=9`. */
const LINE = /^ *(\d+)\/(\d+) +([\d.]+): +syscalls:sys_(enter|exit)_(\w+): (?:.*?\bfd[:=] ?(\w+))?/gm

/** Runs `work`, and returns its result with what the processes did meanwhile. `file` takes the raw trace. */
export async function trace<T>(pids: readonly number[], file: string, work: () => Promise<T>): Promise<[T, Span[]]> {
  const events = CALLS.flatMap((call) => ['-e', `syscalls:sys_enter_${call},syscalls:sys_exit_${call}`])
  const options = ['--clockid', 'monotonic', '--no-buildid', '-o', file, '-p', pids.join(), ...events]
  // The shell signals that `perf` has attached, and ends the recording when its input ends.
  const perf = spawn('perf', ['record', ...options, '--', 'sh', '-c', 'echo; read line'])
  const errors = text(perf.stderr)
  const closed = once(perf, 'close')
  await Promise.race([once(perf.stdout, 'data'), closed])
  if (perf.exitCode !== null) throw new Error(`perf cannot use tracepoints; run this as root: ${await errors}`)
  const result = await work().finally(() => perf.stdin.end('\n'))
  await closed
  const script = ['script', '-i', file, '-F', 'trace:pid,tid,time,event,trace']
  return [
    result,
    parseSpans(execFileSync('perf', script, { encoding: 'utf8', stdio: 'pipe', maxBuffer: 1 << 28 }), pids, isSocket),
  ]
}

/** Converts the output of `perf script`. A turn lasts from one poll of the event loop to the next. */
export function parseSpans(script: string, pids: readonly number[], isConnection: typeof isSocket): Span[] {
  const spans: Span[] = []
  const open = new Map<string, Omit<Span, 'endUs'>>()
  for (const [, pid, thread, seconds, edge, call = '', fd] of script.matchAll(LINE)) {
    const key = `${thread} ${call}`
    const atUs = Math.round(Number(seconds) * 1e6)
    if (edge === (call === 'epoll_pwait' ? 'exit' : 'enter')) {
      const kind = classify(call, thread === pid, () => isConnection(Number(pid), Number(fd)))
      if (kind !== null) open.set(key, { node: pids.indexOf(Number(pid)), kind, startUs: atUs })
      continue
    }
    const begun = open.get(key)
    if (begun !== undefined) spans.push({ ...begun, endUs: atUs })
    open.delete(key)
  }
  return spans.sort((a, b) => a.startUs - b.startUs)
}

function classify(call: string, isMainThread: boolean, isConnection: () => boolean): Span['kind'] | null {
  if (!isMainThread) return call.startsWith('pwrite') ? 'disk' : null
  if (call === 'epoll_pwait') return 'turn'
  if (!isConnection()) return null
  return call === 'read' ? 'receive' : 'send'
}

function isSocket(pid: number, fd: number): boolean {
  try {
    return readlinkSync(`/proc/${pid}/fd/${fd}`).startsWith('socket:')
  } catch {
    // A file that has been closed since.
    return false
  }
}
