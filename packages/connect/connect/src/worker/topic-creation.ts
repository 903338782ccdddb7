import type { Client } from '@millrace/client'
import type { Properties } from '../connector.ts'
import { ensureTopic } from '../topics.ts'
import { aliases } from '../transforms/chain.ts'
import { javaRegex } from '../transforms/java-regex.ts'

interface CreationDeps {
  readonly client: Client
  readonly isOn: boolean
  /** Called once for each topic that the task writes to. */
  readonly used: (topic: string) => void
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

/**
 * Creates a source connector's topics, using its `topic.creation.…` settings (KIP-158) or else the brokers' defaults.
 */
export class TopicCreation {
  private readonly deps: CreationDeps
  private readonly groups: readonly Group[]
  private readonly ready = new Set<string>()

  constructor(properties: Properties, deps: CreationDeps) {
    this.deps = deps
    const names = deps.isOn ? [...aliases(properties[`${PREFIX}groups`]), DEFAULT] : []
    this.groups = names.map((name) => parseGroup(name, properties))
  }

  /** Creates a topic if necessary. Returns undefined if the topic is already prepared. */
  prepare(topic: string): Promise<void> | undefined {
    if (this.ready.has(topic)) return undefined
    this.ready.add(topic)
    this.deps.used(topic)
    return this.groups.length === 0 ? undefined : this.create(topic)
  }

  private async create(name: string): Promise<void> {
    const { partitions, replicationFactor, configs } = this.groups.find(({ includes }) => includes(name)) as Group
    try {
      await ensureTopic(this.deps.client.admin, {
        name,
        configs,
        ...(partitions > 0 && { partitions }),
        ...(replicationFactor > 0 && { replicationFactor }),
      })
    } catch (error) {
      this.ready.delete(name)
      throw error
    }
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
