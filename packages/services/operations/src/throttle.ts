import { ErrorCode } from '@millrace/base'
import { BatchError, type Client, type ConfigChanges, type ConfigEntry, KafkaError } from '@millrace/client'
import { LONG_TIMEOUT } from './cluster-view.ts'

type Admin = Client['admin']

const RATES = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate'] as const
const LEADERS = 'leader.replication.throttled.replicas'
const FOLLOWERS = 'follower.replication.throttled.replicas'
/** The number of topics per DescribeConfigs request. */
const TOPICS_AT_ONCE = 200

/** A partition that is being moved. */
export interface Copying {
  readonly topic: string
  readonly partition: number
  /** The brokers that have the records already. */
  readonly sources: readonly number[]
  readonly added: readonly number[]
}

type Settings = Readonly<Record<string, string | null>>

/**
 * Limits how many bytes a second each broker sends and receives for the partitions that move, with the settings of Kafka's own tool. Other replicas are
 * not affected.
 */
export class MoveThrottle {
  private readonly admin: Admin
  private readonly bytesPerSecond: number | null
  /** The rates that the brokers had before. */
  private before: ReadonlyMap<number, Settings> = new Map()
  private topics: ReadonlySet<string> = new Set()

  constructor(admin: Admin, bytesPerSecond: number | null) {
    this.admin = admin
    this.bytesPerSecond = bytesPerSecond
  }

  /** Removes what a run that was killed has left, and sets the new rates. */
  async start(): Promise<void> {
    await removeLeftThrottle(this.admin)
    if (this.bytesPerSecond === null) return
    this.before = await brokerRates(this.admin)
    const rate = String(this.bytesPerSecond)
    await alter(
      this.admin,
      [...this.before.keys()].map(ofBroker(Object.fromEntries(RATES.map((name) => [name, rate])))),
    )
  }

  /** Applies the rates to these partitions instead of the ones before. */
  async cover(moves: readonly Copying[]): Promise<void> {
    if (this.bytesPerSecond === null) return
    const byTopic = Map.groupBy(moves, ({ topic }) => topic)
    const ended = [...this.topics].filter((topic) => !byTopic.has(topic))
    this.topics = new Set(byTopic.keys())
    const lists = [...byTopic].map(([name, ofTopic]) => ({
      type: 'topic' as const,
      name,
      changes: {
        [LEADERS]: ofTopic.flatMap(({ partition, sources }) => sources.map((id) => `${partition}:${id}`)).join(','),
        [FOLLOWERS]: ofTopic.flatMap(({ partition, added }) => added.map((id) => `${partition}:${id}`)).join(','),
      },
    }))
    await alter(this.admin, [...lists, ...ended.map(withoutLists)])
  }

  async remove(): Promise<void> {
    if (this.bytesPerSecond === null) return
    await alter(this.admin, [...this.topics].map(withoutLists))
    this.topics = new Set()
    const { brokers } = await this.admin.describeCluster(LONG_TIMEOUT)
    await alter(
      this.admin,
      brokers.map(({ id }) => ofBroker(this.before.get(id) ?? NO_RATES)(id)),
    )
  }
}

/**
 * Removes the throttle of a run that was killed, or of `kafka-reassign-partitions`: the replicas that topics name, and the rates. Where a topic is
 * throttled as a whole (`*`), an operator did it, and the rates stay.
 */
export async function removeLeftThrottle(admin: Admin): Promise<void> {
  const rates = await brokerRates(admin)
  const limited = [...rates].filter(([, own]) => Object.values(own).some((rate) => rate !== null))
  if (limited.length === 0) return
  const names = (await admin.listTopics(LONG_TIMEOUT)).map(({ name }) => name)
  const left: string[] = []
  let isWhole = false
  for (let at = 0; at < names.length; at += TOPICS_AT_ONCE) {
    const some = names.slice(at, at + TOPICS_AT_ONCE)
    const settings = await admin.configs.describe(
      some.map((name) => ({ type: 'topic', name })),
      LONG_TIMEOUT,
    )
    for (const [index, entries] of settings.entries()) {
      const lists = [LEADERS, FOLLOWERS].map((name) => ownValue(entries, name, 'topic') ?? '')
      if (lists.includes('*')) isWhole = true
      else if (lists.some((list) => list !== '')) left.push(some[index] as string)
    }
  }
  await alter(admin, left.map(withoutLists))
  if (!isWhole)
    await alter(
      admin,
      limited.map(([id]) => ofBroker(NO_RATES)(id)),
    )
}

const NO_RATES: Settings = Object.fromEntries(RATES.map((name) => [name, null]))

/** The rates that were set for each running broker. */
async function brokerRates(admin: Admin): Promise<ReadonlyMap<number, Settings>> {
  const { brokers } = await admin.describeCluster(LONG_TIMEOUT)
  const settings = await admin.configs.describe(
    brokers.map(({ id }) => ({ type: 'broker', name: String(id) })),
    LONG_TIMEOUT,
  )
  return new Map(
    brokers.map(({ id }, at) => [
      id,
      Object.fromEntries(RATES.map((name) => [name, ownValue(settings[at] ?? [], name, 'dynamic-broker')])),
    ]),
  )
}

function ownValue(entries: readonly ConfigEntry[], name: string, source: ConfigEntry['source']): string | null {
  return entries.find((entry) => entry.name === name && entry.source === source)?.value ?? null
}

function withoutLists(topic: string): ConfigChanges {
  return { type: 'topic', name: topic, changes: { [LEADERS]: null, [FOLLOWERS]: null } }
}

function ofBroker(changes: Settings): (id: number) => ConfigChanges {
  return (id) => ({ type: 'broker', name: String(id), changes })
}

/** Topics and brokers that were removed meanwhile have no settings to change. */
async function alter(admin: Admin, changes: readonly ConfigChanges[]): Promise<void> {
  if (changes.length === 0) return
  try {
    await admin.configs.alter(changes)
  } catch (error) {
    const failures =
      error instanceof BatchError ? error.outcomes.filter((outcome) => outcome instanceof Error) : [error]
    const serious = failures.find((failure) => !(failure instanceof KafkaError && GONE.has(failure.code)))
    if (serious !== undefined) throw serious
  }
}

const GONE: ReadonlySet<number> = new Set([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.BROKER_ID_NOT_REGISTERED])
