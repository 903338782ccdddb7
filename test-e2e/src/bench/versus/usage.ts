// Measures the nodes' resource usage, through Linux and through probes inside the nodes.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { connect } from 'node:net'
import { getPriority, setPriority } from 'node:os'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { cpuMs } from '../../harness/cluster/proc.ts'
import type { NodeProcess } from '../../harness/cluster/process-cluster.ts'

const TICK_MS = 10
const SECTOR_BYTES = 512
const RESPONSE_MS = 90_000
const HIGHEST_PRIORITY = -20

export const JAVA_COMPILER = /\(C\d CompilerThre/

/** The total resource usage of all nodes. The kernel tracks it anyway, so reading it adds no overhead. */
export interface Usage {
  /** CPU time in user space and in the kernel, without the compiler threads of a JVM. */
  readonly cpuMs: number
  /** The time of the optimizing compilers. */
  readonly compilerMs: number
  /** The number of voluntary context switches. */
  readonly contextSwitches: number
}

export const probeSocket = (configFile: string): string => `${configFile}.probe`
export const compilerTrace = (configFile: string): string => `${configFile}.compiled`

/** Returns a function that reports what the nodes have used since this call. */
export function meter(nodes: readonly NodeProcess[]): () => Usage {
  const before = nodes.map(totalsOf)
  return () => {
    const after = nodes.map(totalsOf)
    const used = (name: keyof Totals): number =>
      sum(after.map((totals, at) => totals[name] - (before[at]?.[name] ?? 0)))
    return {
      cpuMs: used('cpuMs') - used('javaCompilerMs'),
      // V8's compile time cannot be read directly, so use the lower of two overestimates. The CPU time of V8's worker
      // threads also includes garbage collection, and the time in V8's trace log also includes waiting for a CPU.
      compilerMs: used('javaCompilerMs') + Math.min(used('v8WorkerMs'), used('tracedMs')),
      contextSwitches: used('sleeps'),
    }
  }
}

type Totals = Readonly<Record<'cpuMs' | 'javaCompilerMs' | 'v8WorkerMs' | 'tracedMs' | 'sleeps', number>>

function totalsOf({ pid, configFile }: NodeProcess): Totals {
  const threads = readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`)
  const stats = threads.map((thread) => textOf(`${thread}/stat`))
  const msOf = (name: RegExp): number => sum(stats.filter((stat) => name.test(stat)).map(threadMs))
  const sleepsOf = (thread: string): number =>
    Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(textOf(`${thread}/status`))?.[1] ?? 0)
  return {
    cpuMs: cpuMs(pid),
    javaCompilerMs: msOf(JAVA_COMPILER),
    v8WorkerMs: msOf(/\(V8Worker/),
    tracedMs: tracedMs(textOf(compilerTrace(configFile))),
    sleeps: sum(threads.map(sleepsOf)),
  }
}

/** The time of all compilations in the output of `--trace-opt`. */
export function tracedMs(trace: string): number {
  const phases = trace.matchAll(/completed compiling .* took ([\d.]+), ([\d.]+), ([\d.]+) ms/g)
  return sum([...phases].flatMap(([, ...times]) => times.map(Number)))
}

/** Sends a command to probe.mjs or ProbedKafka.java. */
export async function askProbe<T>({ configFile }: NodeProcess, command: string): Promise<T> {
  const socket = connect({ path: probeSocket(configFile), signal: AbortSignal.timeout(RESPONSE_MS) })
  socket.write(`${command}\n`)
  return JSON.parse(await text(socket)) as T
}

/** Raises the priority of matching threads to `levels` above this process's, if permitted. */
export function prioritize(pid: number, name: RegExp, levels: number): void {
  try {
    for (const id of readdirSync(`/proc/${pid}/task`))
      if (name.test(textOf(`/proc/${pid}/task/${id}/stat`)))
        setPriority(Number(id), Math.max(HIGHEST_PRIORITY, getPriority() - levels))
  } catch {
    // Continue at normal priority. Any resulting slowdown is visible in the reported JIT CPU share and round-trip time.
  }
}

/** Writes the page cache to the disks. */
export async function syncDisks(): Promise<void> {
  await promisify(execFile)('sync')
}

/**
 * Returns the total bytes written to the block device that holds a directory, or null if the directory is not on a
 * block device. The per-process `write_bytes` counter would be too high, because it counts a whole large page of the
 * page cache for each small write.
 */
export function deviceBytes(directory: string): number | null {
  const { dev } = statSync(directory)
  const file = `/sys/dev/block/${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}/stat`
  return existsSync(file) ? Number(textOf(file).trim().split(/\s+/)[6]) * SECTOR_BYTES : null
}

/**
 * Counts the system calls of all threads of the nodes during `work`. The count is null without `perf` or permission to
 * use its tracepoints.
 */
export async function withSystemCalls<T>(
  nodes: readonly NodeProcess[],
  work: () => Promise<T>,
): Promise<[T, number | null]> {
  // `perf` counts for as long as its child shell runs. The shell prints a line to signal that `perf` has attached, and
  // then waits for input. Sending that input ends the shell, which makes `perf` print the count.
  const options = ['-x', ',', '-e', 'raw_syscalls:sys_enter', '-p', nodes.map(({ pid }) => pid).join()]
  const perf = spawn('perf', ['stat', ...options, '--', 'sh', '-c', 'echo; read line'])
  perf.stdin.on('error', () => undefined)
  const output = text(perf.stderr).catch(() => '')
  await Promise.race([once(perf.stdout, 'data'), once(perf, 'close')]).catch(() => undefined)
  const result = await work().finally(() => perf.stdin.end('\n'))
  const count = /^(\d+),.*raw_syscalls/m.exec(await output)?.[1]
  return [result, count === undefined ? null : Number(count)]
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function threadMs(stat: string): number {
  const [user = 0, system = 0] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 13)
    .map(Number)
  return (user + system) * TICK_MS
}

/** Reads a file, or returns '' if it does not exist, as happens when a thread has just exited. */
function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}
