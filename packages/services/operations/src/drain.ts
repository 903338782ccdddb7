import { pluralize, MillraceError, ReplicaPlanner } from '@millrace/base'
import { type AdminClient, type ClusterView, METADATA_DELAY_MS, pause, viewCluster } from './cluster-view.ts'
import { type Plan, planDrain, type StuckReplica } from './plan.ts'

const MAX_POLLS = 3

/** Plans the moves that empty a broker. Throws if a replica has nowhere to go. */
export function planDrainOrThrow(view: ClusterView, id: number): Plan {
  const plan = planDrain(id, view.brokers, view.partitions)
  rejectStuck(view, id, plan)
  return plan
}

/** Throws if the plan leaves replicas on the broker that is being drained. */
export function rejectStuck(view: ClusterView, id: number, { stuck }: Plan): void {
  if (!view.brokers.some((other) => other.id !== id && other.isRunning && other.isOpen))
    throw new MillraceError('REQUEST_REFUSED', `No other broker can take the partitions of broker ${id}.`, {
      fix: 'Start or add a broker first.',
    })
  if (stuck.length > 0) throw refusal(view, id, stuck)
  rejectLeaderless(view, id)
}

/** Returns warnings for the operator that do not block the drain. */
export function drainWarnings({ brokers }: Pick<ClusterView, 'brokers'>, { moves }: Plan): readonly string[] {
  const planner = new ReplicaPlanner(brokers, [])
  const { length } = moves.filter(({ replicas, to }) => planner.rackPairs(to) > planner.rackPairs(replicas))
  if (length === 0) return []
  return [
    `${pluralize(length, 'partition')} will have more replicas in one rack, because no other rack has a free broker. Add one, and balance the cluster.`,
  ]
}

/**
 * Refuses to drain a stopped broker if any of its partitions has no leader. Such a partition cannot be copied, and the
 * stopped broker may hold its only complete replica.
 */
function rejectLeaderless({ brokers, topics }: ClusterView, id: number): void {
  if (brokers.some((broker) => broker.id === id && broker.isRunning)) return
  const offline = topics.filter(({ partitions }) =>
    partitions.some(({ leader, replicas }) => leader < 0 && replicas.includes(id)),
  )
  if (offline.length > 0)
    throw new MillraceError(
      'REQUEST_REFUSED',
      `Broker ${id} can't be drained: partitions of ${offline.map(({ name }) => name).join(', ')} have no leader to copy from.`,
      { fix: 'Start their brokers, or accept the loss of records: millrace topic elect TOPIC --unclean' },
    )
}

/**
 * Throws if the broker may host topics that the user cannot see. The drain would miss those topics, and their records
 * would be lost with the broker. An unresponsive broker cannot report its topics, so draining it requires permission to
 * describe all topics.
 */
export async function rejectHidden(client: AdminClient, view: ClusterView, id: number): Promise<void> {
  let { topics, logDirs } = view
  for (let polls = 1; hasHidden({ topics, logDirs }, id); polls++) {
    if (polls === MAX_POLLS)
      throw new MillraceError(
        'REQUEST_REFUSED',
        `You cannot drain broker ${id}: it may host partitions of topics that you are not authorized to describe.`,
        {
          fix: "Use a user with Describe on all topics, or grant it: millrace acl add --topic '*' --user NAME --allow describe",
        },
      )
    // Wait and retry, because brokers briefly disagree about topics that are being created or deleted.
    await pause(client, METADATA_DELAY_MS)
    ;({ topics, logDirs } = await viewCluster(client.admin))
  }
}

function hasHidden({ topics, logDirs }: Pick<ClusterView, 'topics' | 'logDirs'>, id: number): boolean {
  const seen = new Set(topics.map(({ name }) => name))
  const own = logDirs.filter(({ broker, error }) => broker === id && error === null)
  return (own.length > 0 ? own : logDirs).some(({ replicas }) => replicas.some(({ topic }) => !seen.has(topic)))
}

function refusal({ brokers }: ClusterView, id: number, stuck: readonly StuckReplica[]): MillraceError {
  const running = new Set(brokers.filter(({ isRunning }) => isRunning).map((broker) => broker.id))
  const refused = (message: string, fix: string): MillraceError =>
    new MillraceError('REQUEST_REFUSED', `Broker ${id} can't be drained: ${message}.`, { fix })
  const lost = stuck.filter(({ replicas }) => !replicas.some((replica) => running.has(replica)))
  if (lost.length > 0)
    return refused(
      `no running broker has the records of ${formatTopics(lost)}`,
      'Start the broker, or delete these topics if their records are lost.',
    )
  const stopped = brokers.find(
    (broker) => broker.id !== id && !broker.isRunning && stuck.some(({ replicas }) => replicas.includes(broker.id)),
  )
  if (stopped !== undefined)
    return refused(
      `broker ${stopped.id}, which also has replicas of ${formatTopics(stuck)}, is not running`,
      running.has(id)
        ? `Start broker ${stopped.id} first. If it is lost: millrace cluster drain ${stopped.id} --remove`
        : `Start broker ${stopped.id} first, or add a broker, so that both can be replaced.`,
    )
  return refused(
    `too few brokers remain for the replication factor of ${formatTopics(stuck)}`,
    'Add a broker first, or lower the factor: millrace topic reassign TOPIC --partition N=BROKERS',
  )
}

function formatTopics(stuck: readonly StuckReplica[]): string {
  const factors = new Map(stuck.map(({ topic, replicas }) => [topic, replicas.length]))
  return [...factors]
    .map(([topic, factor]) => `${topic} (${factor === 1 ? '1 replica' : `${factor} replicas`})`)
    .join(', ')
}
