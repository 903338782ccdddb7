import {
  heapBudget,
  MIN_NODE_BYTES,
  limitMemory,
  limitState,
  type Logger,
  type MemoryUsers,
  sizeText,
} from '@millrace/base'
import { ownResources } from '@millrace/runtime/cgroup'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'

const MIB = 2 ** 20
/** The memory that a supervisor process needs. */
const SUPERVISOR_BYTES = 64 * MIB

/** The memory-related arguments for starting a node's process. */
export interface MemoryArguments {
  readonly ofNode: readonly string[]
  readonly ofServer: readonly string[]
}

/** Returns the memory limit for this process and its children: `given`, or else the cgroup limit, or else null. */
export function memoryLimit(given?: number): number | null {
  return given ?? ownResources().memoryBytes
}

/**
 * Replaces this process with one whose heap fits the memory limit, because V8 sets the heap size at startup. V8 follows
 * a cgroup limit by itself, but only up to a heap of 2 or 4 GiB.
 *
 * Returns a warning if the process cannot be replaced: Windows has no `execve`, and an IPC channel would not survive.
 */
export function restartWithHeapFor(given?: number): string | null {
  const limitBytes = memoryLimit(given)
  const [option] = memoryArguments(limitBytes).ofNode
  if (limitBytes === null || option === undefined) return null
  if (given === undefined && heapBudget(limitBytes).maxBytes <= getHeapStatistics().heap_size_limit) return null
  const { execPath, execArgv, argv, env, platform } = process
  if (process.send === undefined && platform !== 'win32')
    process.execve?.(execPath, [execPath, option, ...execArgv, ...argv.slice(1)], env)
  return `this process cannot resize its heap for the memory limit: set NODE_OPTIONS=${option}`
}

/** Scales this process's memory budgets to fit the limit, if there is one. Call it before creating any component. */
export function fitInto(limitBytes: number | null, users: MemoryUsers, log?: Logger): void {
  limitState(heapBytes(limitBytes))
  if (limitBytes === null) return
  limitMemory(limitBytes, users)
  // The maximum heap size cannot be changed after startup, so only adjust how fast the heap grows.
  if (!isGiven('heap-growing-percent'))
    setFlagsFromString(`--heap-growing-percent=${heapBudget(limitBytes).growingPercent}`)
  log?.info({ limitBytes }, 'caches and buffers are sized for the memory limit')
  if (limitBytes >= MIN_NODE_BYTES) return
  log?.warn(
    { limitBytes },
    `${sizeText(limitBytes)} of memory is not enough, so this process may be killed under load: give it at least ${MIN_NODE_BYTES / MIB} MiB`,
  )
}

/** Returns the heap size that long-lived objects can use. V8's own figure also includes the young generation. */
function heapBytes(limitBytes: number | null): number {
  const givenMib = Number(/.*--max-old-space-size=(\d+)/s.exec(nodeOptions())?.[1])
  if (givenMib > 0) return givenMib * MIB
  return Math.min(getHeapStatistics().heap_size_limit, heapBudget(limitBytes ?? Infinity).maxBytes)
}

/** Divides a memory limit among several processes. */
export function memoryPerProcess(limitBytes: number | null, processes: number): number | null {
  return limitBytes === null ? null : Math.max(MIB, Math.floor((limitBytes - SUPERVISOR_BYTES) / processes))
}

/**
 * Returns the memory limit for each process of `millrace dev`. A single node runs in the command's process, and gets
 * the whole limit. With several nodes, the limit is divided into one share per node, plus one for the command and its
 * console.
 */
export function devShare(nodes: number): number | null {
  return nodes === 1 ? memoryLimit() : memoryPerProcess(memoryLimit(), nodes + 1)
}

/**
 * Returns the arguments that limit a node to its share of memory. Without these arguments, each node would size itself
 * for the whole cgroup limit.
 */
export function memoryArguments(shareBytes: number | null): MemoryArguments {
  if (shareBytes === null) return { ofNode: [], ofServer: [] }
  const heapMib = Math.floor(heapBudget(Math.max(shareBytes, MIN_NODE_BYTES)).maxBytes / MIB)
  return {
    ofNode: isGiven('max-old-space-size') ? [] : [`--max-old-space-size=${heapMib}`],
    ofServer: ['--memory', String(shareBytes)],
  }
}

/** Whether the user has set this V8 option. */
function isGiven(option: string): boolean {
  return nodeOptions().includes(`--${option}`)
}

function nodeOptions(): string {
  return [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ').replaceAll('_', '-')
}
