import { MillraceError } from '@millrace/base'
import { type Admin, ConnectionError, findAuthorizationError, TimeoutError } from '@millrace/client'
import { NoControllerError, readNodes, voterHealth } from '@millrace/operations'
import type { Machine } from './machines.ts'

const NODE_TIMEOUT = { timeoutMs: 3_000 }
/** A node rounds its uptime to seconds. */
const ROUNDING_MS = 500

/** What the nodes of a machine report about themselves. */
export interface MachineState {
  /** Why the machine is not fully in service, or null if it is. */
  readonly problem: string | null
  /** When its oldest process started, by this computer's clock. It is -Infinity if a node does not respond. */
  readonly startedMs: number
  readonly version: string | null
  readonly commit: string | null
}

/** The fields of a node's debug report that a restart depends on. */
type NodeStatus = {
  readonly version: string
  readonly commit: string
  readonly uptimeSeconds: number
  readonly ready: boolean
  readonly reasons: readonly string[]
}

/** Asks a machine's nodes for their state. After its start, a node is ready only once its replicas are in sync. */
export async function readMachine(admin: Admin, { ids }: Machine): Promise<MachineState> {
  try {
    const { quorum, nodes } = await readNodes(admin)
    const askedMs = Date.now()
    const reports = await Promise.all(ids.map((id) => admin.nodes.report(id, NODE_TIMEOUT)))
    const statuses = reports.map(({ status }) => status as NodeStatus)
    const oldest = statuses.reduce((a, b) => (b.uptimeSeconds > a.uptimeSeconds ? b : a))
    const problems = [
      ...statuses.filter(({ ready }) => !ready).map(({ reasons }) => `it is not ready (${reasons.join(', ')})`),
      ...nodes.filter(({ id, broker }) => ids.includes(id) && broker === 'fenced').map(() => 'it is fenced'),
      ...voterHealth(quorum)
        .filter(({ id, isHealthy }) => ids.includes(id) && !isHealthy)
        .map(() => 'it has not caught up with the metadata log'),
    ]
    const startedMs = askedMs - oldest.uptimeSeconds * 1_000 + ROUNDING_MS
    return { problem: problems[0] ?? null, startedMs, version: oldest.version, commit: oldest.commit }
  } catch (error) {
    const denial = findAuthorizationError(error)
    if (denial !== null) throw denial
    return { problem: problemOf(error as Error), startedMs: -Infinity, version: null, commit: null }
  }
}

/** A node that restarts is expected to be unreachable, so only other errors are quoted. */
function problemOf(error: Error): string {
  if (error instanceof NoControllerError) return 'no active controller responds'
  const isDown =
    error instanceof MillraceError
      ? error.code === 'UNREACHABLE'
      : error instanceof TimeoutError || error instanceof ConnectionError
  return isDown ? 'it does not respond' : `its state cannot be read (${error.message})`
}

/** Whether the machine runs this version. `0.3` matches any `0.3.x`. */
export function runsVersion({ version }: Pick<MachineState, 'version'>, wanted: string): boolean {
  return `${version}.`.startsWith(`${wanted}.`)
}
