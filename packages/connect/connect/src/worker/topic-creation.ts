import { AuthorizationError, type Client, type ProducerRecord } from '@millrace/client'
import type { Properties } from '../connector.ts'
import type { SourceRecord } from '../record.ts'
import { ensureTopic } from '../topics.ts'
import { aliases } from '../transforms/chain.ts'
import { javaRegex } from '../transforms/java-regex.ts'

interface CreationDeps {
  readonly client: Client
  readonly isOn: boolean
  /** Called once for each topic that the task writes to. */
  readonly used: (topic: string) => void
  readonly isChangelog: (record: SourceRecord) => boolean
}

/** A topic creation group: the settings for all topics whose names match. */
interface Group {
  readonly includes: (topic: string) => boolean
  readonly partitions: number
  readonly replicationFactor: number
  readonly configs: Readonly<Record<string, string>>
}

const PREFIX = 'topic.creation.'
const DEFAULT = 'default'
const OWN = ['include', 'exclude', 'partitions', 'replication.factor']

const DAY_MS = 86_400_000
/**
 * The settings of a changelog. It keeps each key, so that a repair can delete it, and each change for as long as the
 * default retention would. A consumer that is stopped for longer than the tombstones last misses deletes.
 */
const COMPACTED: Readonly<Record<string, string>> = {
  'cleanup.policy': 'compact',
  'min.compaction.lag.ms': String(7 * DAY_MS),
  'delete.retention.ms': String(90 * DAY_MS),
}
/** The settings with which a user decides how long records stay. */
const RETENTION = ['cleanup.policy', 'retention.ms', 'retention.bytes']

/**
 * Creates a source connector's topics, using its `topic.creation.…` settings (KIP-158) or else the brokers' defaults.
 */
export class TopicCreation {
  private readonly deps: CreationDeps
  private readonly groups: readonly Group[]
  /** Transformations can merge topics or change keys, so that a key no longer stands for one row. */
  private readonly hasTransforms: boolean
  /** For each prepared topic, whether it is ready for records without a key too. */
  private readonly ready = new Map<string, boolean>()

  constructor(properties: Properties, deps: CreationDeps) {
    this.deps = deps
    const names = deps.isOn ? [...aliases(properties[`${PREFIX}groups`]), DEFAULT] : []
    this.groups = names.map((name) => parseGroup(name, properties))
    this.hasTransforms = aliases(properties['transforms']).length > 0
  }

  /** Creates a record's topic if necessary. Returns undefined if the topic is already prepared. */
  prepare({ topic, key = null }: ProducerRecord, source: SourceRecord): Promise<void> | undefined {
    const [ready, isKeyless] = [this.ready.get(topic), key === null]
    if (ready === true || (ready === false && !isKeyless)) return undefined
    this.ready.set(topic, isKeyless)
    if (ready === undefined) this.deps.used(topic)
    if (this.groups.length === 0) return undefined
    const isCompacted = !isKeyless && !this.hasTransforms && this.deps.isChangelog(source)
    return this.create(topic, { isCompacted, isKeyless }).catch((error: unknown) => {
      this.ready.delete(topic)
      throw error
    })
  }

  private async create(
    name: string,
    { isCompacted, isKeyless }: { readonly isCompacted: boolean; readonly isKeyless: boolean },
  ): Promise<void> {
    const { partitions, replicationFactor, configs } = this.groups.find(({ includes }) => includes(name)) as Group
    const existing = await ensureTopic(this.deps.client.admin, {
      name,
      configs: isCompacted && !RETENTION.some((key) => key in configs) ? { ...COMPACTED, ...configs } : configs,
      ...(partitions > 0 && { partitions }),
      ...(replicationFactor > 0 && { replicationFactor }),
    })
    if (existing !== null && isKeyless) await this.endCompaction(name)
  }

  /** Undoes the settings of a changelog whose table has lost its key, because a compacted topic requires keys. */
  private async endCompaction(name: string): Promise<void> {
    const { admin } = this.deps.client
    const entries = await admin.topicConfigs(name).catch((error: unknown) => {
      if (error instanceof AuthorizationError) return []
      throw error
    })
    const own = entries.filter((entry) => COMPACTED[entry.name] === entry.value)
    if (own.length < Object.keys(COMPACTED).length) return
    await admin.alterTopicConfigs(name, Object.fromEntries(own.map((entry) => [entry.name, null])))
  }
}

function parseGroup(name: string, properties: Properties): Group {
  const start = `${PREFIX}${name}.`
  const own = Object.entries(properties).filter(([key]) => key.startsWith(start))
  const settings = new Map(own.map(([key, value]) => [key.slice(start.length), value]))
  const [include, exclude] = ['include', 'exclude'].map((key) =>
    aliases(settings.get(key)).map((pattern) => javaRegex(pattern, start + key)),
  ) as [RegExp[], RegExp[]]
  const matches = (topic: string) => (pattern: RegExp) => pattern.test(topic)
  const fallback = (key: string): string => properties[`${PREFIX}${DEFAULT}.${key}`] ?? '-1'
  return {
    includes: (topic) => name === DEFAULT || (include.some(matches(topic)) && !exclude.some(matches(topic))),
    partitions: Number(settings.get('partitions') ?? fallback('partitions')),
    replicationFactor: Number(settings.get('replication.factor') ?? fallback('replication.factor')),
    configs: Object.fromEntries([...settings].filter(([key]) => !OWN.includes(key))),
  }
}
