import type { Operation } from '@millrace/history-checker'
import type { Controller } from '@millrace/controller'
import type { ClusterImage, PartitionImage } from '@millrace/metadata'
import { INTERNAL } from '../../workload/cluster-view.ts'
import type { SimNode } from '../cluster/sim-node.ts'

/** Longer than any operation takes. Operations that are older than this need not be searched. */
const LONG_US = 120_000_000

/** The active controller, if there is one. A former controller that was paused may still believe that it is active, so the one with the highest term is chosen. */
export function activeController(nodes: readonly SimNode[]): Controller | null {
  let newest: Controller | null = null
  for (const { running } of nodes) {
    const controller = running?.controller ?? null
    if (controller?.active === true && controller.status.term > (newest?.status.term ?? -1)) newest = controller
  }
  return newest
}

/**
 * Describes why the cluster has not recovered yet, or returns null if it has: every running node serves, has the newest metadata and is not fenced, and every
 * partition has a leader and all its running replicas in sync. A partition whose last in-sync replicas are on lost nodes may have no leader.
 */
export function whyNotConverged(nodes: readonly SimNode[], lost: readonly number[]): string | null {
  const living = nodes.filter(({ id }) => !lost.includes(id))
  const idle = living.find(({ isReady }) => !isReady)
  if (idle !== undefined) return `node ${idle.id} is not ready`
  const active = activeController(living)
  if (active === null) return 'no controller is active'
  const { image } = active
  for (const node of living) {
    const { broker, controller } = node.running ?? { broker: null, controller: null }
    const index = broker?.context.image.index ?? controller?.image.index ?? 0
    if (index < image.index)
      return `node ${node.id} has applied metadata up to entry ${index}, the controller up to ${image.index}`
    if (broker !== null && image.brokers.get(node.id)?.fenced !== false) return `broker ${node.id} is fenced`
    if (broker !== null && !broker.status().serving) return `broker ${node.id} does not serve`
  }
  return findPartitionProblem(image, lost) ?? findVoterProblem(living, active)
}

function findPartitionProblem(image: ClusterImage, lost: readonly number[]): string | null {
  for (const topic of image.topics.values())
    for (const partition of topic.partitions) {
      const living = partition.replicas.filter((id) => !lost.includes(id))
      if (waitsForLost(partition, lost)) continue
      const name = `${partition.topic}-${partition.partition}`
      if (partition.leader < 0)
        return `${name} has no leader (isr ${partition.isr.join(' ')}, elr ${partition.elr.join(' ')})`
      const missing = living.filter((id) => !partition.isr.includes(id))
      if (missing.length > 0)
        return `${name}: replicas ${missing.join(', ')} are not in sync (leader ${partition.leader})`
    }
  return null
}

/** Whether the last complete replicas are on lost nodes. Any other leader would lack acknowledged records. */
function waitsForLost({ leader, isr, elr }: PartitionImage, lost: readonly number[]): boolean {
  return leader < 0 && lost.length > 0 && [...isr, ...elr].every((id) => lost.includes(id))
}

/** Every controller votes with its present disk, and the log has its address, unless it is the only one. */
function findVoterProblem(living: readonly SimNode[], { status, controllers }: Controller): string | null {
  for (const { id, machine, running } of living) {
    if (!machine.config.controller) continue
    const ownDirectoryId = running?.controller?.raft?.self.directoryId
    if (!status.voters.some((voter) => voter.id === id && voter.directoryId === ownDirectoryId))
      return `controller ${id} is not a voter`
    const logged = controllers.find((controller) => controller.id === id)
    if (status.voters.length > 1 && logged?.address.port !== machine.config.peer.advertised.port)
      return `the metadata log lacks the address of controller ${id}`
  }
  return null
}

/** What clients must have achieved. */
export interface ProgressGoal {
  /** The topics in which they work. The default is all that are not internal. */
  readonly isTheirs?: (topic: string) => boolean
  /** Topics that must exist. */
  readonly topics: readonly { readonly name: string; readonly replicas: number }[]
  readonly history: readonly Operation[]
  readonly sinceUs: number
}

/** Describes which partition has not acknowledged a produce with acks=all since then, or returns null if all have. */
export function whyNoProgress(
  nodes: readonly SimNode[],
  lost: readonly number[],
  { isTheirs = (topic) => !topic.startsWith(INTERNAL), topics, history, sinceUs }: ProgressGoal,
): string | null {
  const image = activeController(nodes)?.image ?? null
  if (image === null) return 'no controller is active'
  // A node that was lost before it registered is unknown to the controller, so a topic may need more brokers than there are.
  const possible = topics.filter(({ replicas }) => lost.length === 0 || replicas <= image.brokers.size)
  const absent = possible.find(({ name }) => image.topicByName(name) === null)
  if (absent !== undefined) return `${absent.name} does not exist`
  const reached = new Set<string>()
  for (let at = history.length - 1; at >= 0; at--) {
    const { kind, outcome, acks, invokedUs, topic, partition } = history[at] as Operation
    if (invokedUs < sinceUs - LONG_US) break
    if (kind === 'send' && outcome === 'ok' && acks === -1 && invokedUs >= sinceUs) reached.add(`${topic}-${partition}`)
  }
  for (const topic of image.topics.values())
    for (const partition of topic.partitions) {
      const name = `${partition.topic}-${partition.partition}`
      if (!isTheirs(partition.topic)) continue
      if (waitsForLost(partition, lost) || reached.has(name) || tooFew(image, partition)) continue
      return `no produce request to ${name} was acknowledged`
    }
  return null
}

/** Whether the partition rejects writes because fewer than `min.insync.replicas` are in sync. */
function tooFew(image: ClusterImage, { topic, isr }: PartitionImage): boolean {
  const minimum = image.configs({ kind: 'topic', name: topic }).get('min.insync.replicas')
  return minimum !== undefined && isr.length < Number(minimum)
}
