import type { ReplicaInspection } from '@millrace/broker'
import { logName } from '@millrace/history-checker'
import { inspectNode } from '@millrace/server'
import type { SimNode } from '../cluster/sim-node.ts'
import { COMPACTED_TOPIC } from '../../workload/compacted/compacted-topic.ts'
import { EXPIRING_TOPIC } from '../scenarios/lasting-programs.ts'

/**
 * Records the nodes' current log end offsets. The returned function describes a node whose retention, compaction or
 * snapshots have not reached those offsets yet, or returns null if all have.
 */
export function watchHousekeeping(nodes: readonly SimNode[]): () => string | null {
  const tasks = nodes.flatMap((node) => [...logTasks(node), ...snapshotTasks(node)])
  return () => tasks.find(({ isDone }) => !isDone())?.missing ?? null
}

interface Task {
  readonly missing: string
  readonly isDone: () => boolean
}

function logTasks(node: SimNode): readonly Task[] {
  const replicas = (): readonly ReplicaInspection[] => [...(node.running?.broker?.inspection.replicas() ?? [])]
  return replicas().flatMap((replica) => {
    const isCompacted = replica.topic === COMPACTED_TOPIC
    if (!isCompacted && replica.topic !== EXPIRING_TOPIC) return []
    const name = logName(replica)
    const end = replica.log.endOffset
    const isDone = (): boolean =>
      replicas().some(
        (one) => logName(one) === name && (isCompacted ? one.log.inspection.cleanedEnd : one.log.logStart) >= end,
      )
    const missing = `node ${node.id} has not ${isCompacted ? 'compacted' : 'deleted'} ${name} up to offset ${end}`
    return [{ missing, isDone }]
  })
}

function snapshotTasks(node: SimNode): readonly Task[] {
  const raft = node.running && inspectNode(node.running).raft
  if (raft === null) return []
  const { commitIndex } = raft
  const missing = `node ${node.id} has no snapshot of the metadata after entry ${commitIndex}`
  return [{ missing, isDone: () => (node.running?.controller?.raft?.snapshotIndex ?? 0) > commitIndex }]
}
