import { heapBudget, MIN_NODE_BYTES, limitMemory, type Logger, type MemoryUsers, sizeText } from '@millrace/base'
import { ownResources } from '@millrace/runtime/cgroup'
import { setFlagsFromString } from 'node:v8'

const MIB = 2 ** 20
/** The memory that a supervisor process needs. */
const SUPERVISOR_BYTES = 64 * MIB

/** The arguments with which a process for a node is started. */
export interface MemoryArguments {
  readonly ofNode: readonly string[]
  readonly ofServer: readonly string[]
}

/** What this process and those that it starts may use together: `given`, or the limit of its control group. Null if there is none. */
export function memoryLimit(given?: number): number | null {
  return given ?? ownResources().memoryBytes
}

/** Fits the budgets of this process into a limit. Call it before its parts are created. Without a limit nothing changes. */
export function fitInto(limitBytes: number | null, users: MemoryUsers, log?: Logger): void {
  if (limitBytes === null) return
  limitMemory(limitBytes, users)
  // The size of the heap is fixed when a process starts.
  if (!isGiven('heap-growing-percent'))
    setFlagsFromString(`--heap-growing-percent=${heapBudget(limitBytes).growingPercent}`)
  log?.info({ limitBytes }, 'caches and buffers are sized for the memory limit')
  if (limitBytes >= MIN_NODE_BYTES) return
  log?.warn(
    { limitBytes },
    `${sizeText(limitBytes)} of memory is not enough, so this process may be killed under load: give it at least ${MIN_NODE_BYTES / MIB} MiB`,
  )
}

/** What each of several processes with one limit may use. */
export function memoryPerProcess(limitBytes: number | null, processes: number): number | null {
  return limitBytes === null ? null : Math.max(MIB, Math.floor((limitBytes - SUPERVISOR_BYTES) / processes))
}

/** What each process of `millrace dev` may use. One node runs inside of the command; several run beside it and its console. */
export function devShare(nodes: number): number | null {
  return nodes === 1 ? memoryLimit() : memoryPerProcess(memoryLimit(), nodes + 1)
}

/** Passes a node its share. Otherwise it would assume the whole cgroup limit. */
export function memoryArguments(shareBytes: number | null): MemoryArguments {
  if (shareBytes === null) return { ofNode: [], ofServer: [] }
  const heapMib = Math.floor(heapBudget(Math.max(shareBytes, MIN_NODE_BYTES)).maxBytes / MIB)
  return {
    ofNode: isGiven('max-old-space-size') ? [] : [`--max-old-space-size=${heapMib}`],
    ofServer: ['--memory', String(shareBytes)],
  }
}

/** Whether the user has set an option of V8. */
function isGiven(option: string): boolean {
  return [process.env['NODE_OPTIONS'] ?? '', ...process.execArgv].join(' ').replaceAll('_', '-').includes(`--${option}`)
}
