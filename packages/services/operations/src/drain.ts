import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode, MillraceError } from '@millrace/base'
import { type Client, KafkaError } from '@millrace/client'
import { type ClusterView, LONG_TIMEOUT, METADATA_DELAY_MS, viewCluster } from './cluster-view.ts'
import type { Mover } from './mover.ts'
import { type Plan, planDrain, type StuckReplica } from './plan.ts'

const CORDON = 'cordoned.log.dirs'
const MAX_POLLS = 3

/** The plan that empties a broker. Throws the reason if a replica can't go anywhere. */
export function drainOf(view: ClusterView, id: number): Plan {
  const plan = planDrain(id, view.brokers, view.partitions)
  rejectStuck(view, id, plan)
  return plan
}

/** Throws the reason if the plan leaves replicas on a broker that is to be emptied. */
export function rejectStuck(view: ClusterView, id: number, { stuck }: Plan): void {
  if (!view.brokers.some((other) => other.id !== id && other.isRunning && other.isOpen))
    throw new MillraceError('REQUEST_REFUSED', `No other broker can take the partitions of broker ${id}.`, {
      fix: 'Start or add a broker first.',
    })
  if (stuck.length > 0) throw refusal(view, id, stuck)
}

/**
 * Throws if the broker may have partitions of topics that the user may not see. They would stay there, and their records would be lost with the broker. Of a broker that
 * does not respond nobody knows them, so then no topic may be hidden.
 */
export async function rejectHidden({ admin }: Client, view: ClusterView, id: number): Promise<void> {
  let { topics, logDirs } = view
  for (let looks = 1; hasHidden({ topics, logDirs }, id); looks++) {
    if (looks === MAX_POLLS)
      throw new MillraceError(
        'REQUEST_REFUSED',
        `You cannot drain broker ${id}: it may host partitions of topics that you are not authorized to describe.`,
        {
          fix: "Use a user with Describe on all topics, or grant it: millrace acl add --topic '*' --user NAME --allow describe",
        },
      )
    // Topics that are being created or deleted are not yet known to every broker.
    await sleep(METADATA_DELAY_MS)
    ;({ topics, logDirs } = await viewCluster(admin))
  }
}

function hasHidden({ topics, logDirs }: Pick<ClusterView, 'topics' | 'logDirs'>, id: number): boolean {
  const seen = new Set(topics.map(({ name }) => name))
  const own = logDirs.filter(({ broker, error }) => broker === id && error === null)
  return (own.length > 0 ? own : logDirs).some(({ replicas }) => replicas.some(({ topic }) => !seen.has(topic)))
}

function refusal({ brokers }: ClusterView, id: number, stuck: readonly StuckReplica[]): MillraceError {
  const running = new Set(brokers.filter(({ isRunning }) => isRunning).map((one) => one.id))
  const refused = (message: string, fix: string): MillraceError =>
    new MillraceError('REQUEST_REFUSED', `Broker ${id} can't be drained: ${message}.`, { fix })
  const lost = stuck.filter(({ replicas }) => !replicas.some((one) => running.has(one)))
  if (lost.length > 0)
    return refused(
      `no running broker has the records of ${topicsOf(lost)}`,
      'Start the broker, or delete these topics if their records are lost.',
    )
  const stopped = brokers.find(
    (one) => one.id !== id && !one.isRunning && stuck.some(({ replicas }) => replicas.includes(one.id)),
  )
  if (stopped !== undefined)
    return refused(
      `broker ${stopped.id}, which also has replicas of ${topicsOf(stuck)}, is not running`,
      `Start broker ${stopped.id} first.`,
    )
  return refused(
    `too few brokers remain for the replication factor of ${topicsOf(stuck)}`,
    'Add a broker first, or lower the factor: millrace topic reassign TOPIC --partition N=BROKERS',
  )
}

function topicsOf(stuck: readonly StuckReplica[]): string {
  const factors = new Map(stuck.map(({ topic, replicas }) => [topic, replicas.length]))
  return [...factors]
    .map(([topic, factor]) => `${topic} (${factor === 1 ? '1 replica' : `${factor} replicas`})`)
    .join(', ')
}

export interface Emptying {
  readonly id: number
  readonly mover: Mover
  readonly stop: AbortSignal
}

/** Moves partitions until a broker has none, also those that were created since `first` was planned. */
export async function emptyBroker({ admin }: Client, first: Plan, { id, mover, stop }: Emptying): Promise<void> {
  for (let plan = first; plan.moves.length > 0 && !stop.aborted;) {
    await mover.run(plan.moves)
    if (stop.aborted) return
    await sleep(METADATA_DELAY_MS)
    plan = drainOf(await viewCluster(admin), id)
  }
}

/** Cordons a broker, so that it gets no new partitions. Kafka has the setting since 4.3; without it new partitions are moved away afterwards. */
export async function cordon({ admin }: Client, id: number): Promise<void> {
  const changes = { [CORDON]: '*' }
  await admin.configs.alter([{ type: 'broker', name: String(id), changes }], LONG_TIMEOUT).catch((error: unknown) => {
    const cause = (error as { readonly cause?: unknown }).cause
    if (!(cause instanceof KafkaError && UNKNOWN_SETTING.has(cause.code))) throw error
  })
}

const UNKNOWN_SETTING: ReadonlySet<number> = new Set([ErrorCode.INVALID_CONFIG, ErrorCode.INVALID_REQUEST])

/** Lets a broker get new partitions again. */
export async function uncordon({ admin }: Client, id: number): Promise<void> {
  await admin.configs.alter([{ type: 'broker', name: String(id), changes: { [CORDON]: null } }], LONG_TIMEOUT)
}
