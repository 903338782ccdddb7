import type { Operation } from '@millrace/history-checker'
import type { Controller } from '@millrace/controller'
import type { ClusterImage, PartitionImage } from '@millrace/metadata'
import { INTERNAL } from '../../workload/cluster-view.ts'
import type { SimNode } from '../cluster/sim-node.ts'

/** An upper bound on the duration of an operation, which limits how far back the history is searched. */
const LONG_US = 120_000_000

/**
 * Returns the active controller, or null. Picks the highest term, because a paused former controller may still consider
 * itself active.
 */
export function activeController(nodes: readonly SimNode[]): Controller | null {
  let newest: Controller | null = null
  for (const { running } of nodes) {
    const controller = running?.controller ?? null
    if (controller?.active === true && controller.status.term > (newest?.status.term ?? -1)) newest = controller
  }
  return newest
}

/**
 * Describes why the cluster has not recovered, or returns null if it has. The nodes in `lost` are permanently down.
 * Every other node must be serving, unfenced and up to date. Every partition needs a leader and all running replicas in
 * sync, unless its last in-sync replicas are on lost nodes.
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

/** Whether a partition must stay leaderless, because all its complete replicas are on lost nodes. */
function waitsForLost({ leader, isr, elr }: PartitionImage, lost: readonly number[]): boolean {
  return leader < 0 && lost.length > 0 && [...isr, ...elr].every((id) => lost.includes(id))
}

/**
 * Checks that every controller is a voter with its current directory ID. If there are several controllers, the metadata
 * log must also have their addresses.
 */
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
  /** Selects the topics that the clients use. Default: all non-internal topics. */
  readonly isTheirs?: (topic: string) => boolean
  /** Topics that must exist. */
  readonly topics: readonly { readonly name: string; readonly replicas: number }[]
  readonly history: readonly Operation[]
  readonly sinceUs: number
}

/**
 * Describes a partition that has had no successful acks=all write since `sinceUs`, or returns null if there is none.
 */
export function whyNoProgress(
  nodes: readonly SimNode[],
  lost: readonly number[],
  { isTheirs = (topic) => !topic.startsWith(INTERNAL), topics, history, sinceUs }: ProgressGoal,
): string | null {
  const image = activeController(nodes)?.image ?? null
  if (image === null) return 'no controller is active'
  // Skip topics that need more brokers than are registered. A node may have been lost before it registered.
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
