import { ErrorCode, MIGRATION_TOPIC } from '@millrace/base'
import { type Client, json, KafkaError, text } from '@millrace/client'

const TIMEOUT_MS = 15_000
const MAX_REPLICAS = 3
const CONFIGS = { 'cleanup.policy': 'compact', 'segment.bytes': '1048576' }

/**
 * One section of the topic in which the target cluster records what it has copied from its source. These facts must
 * outlive both the nodes' memory and the mirror topics. A key is the section's name, a space and the entry's name.
 */
export class OriginStore<Value> {
  readonly entries: ReadonlyMap<string, Value>
  private readonly target: Client
  private readonly prefix: string

  private constructor(target: Client, prefix: string, entries: ReadonlyMap<string, Value>) {
    this.target = target
    this.prefix = prefix
    this.entries = entries
  }

  static async read<Value>(target: Client, section: 'access' | 'group'): Promise<OriginStore<Value>> {
    const prefix = `${section} `
    const entries = new Map<string, Value>()
    if (await exists(target)) {
      const assign = [{ topic: MIGRATION_TOPIC, partition: 0 }]
      const options = { assign, until: 'end', key: text, value: json<Value>(), giveUpAfterMs: TIMEOUT_MS } as const
      for await (const { key, value } of target.consumer(options)) {
        if (key?.startsWith(prefix) !== true) continue
        if (value === null) entries.delete(key.slice(prefix.length))
        else entries.set(key.slice(prefix.length), value)
      }
    }
    return new OriginStore(target, prefix, entries)
  }

  /** Writes, in order, the values that differ from those that were read. Null deletes an entry. */
  async write(values: ReadonlyMap<string, Value | null>): Promise<void> {
    const records = [...values]
      .filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(this.entries.get(name) ?? null))
      .map(([name, value]) => ({ topic: MIGRATION_TOPIC, partition: 0, key: this.prefix + name, value }))
    if (records.length === 0) return
    if (!(await exists(this.target))) await create(this.target)
    await using producer = this.target.producer({ value: json<Value>(), deliveryTimeoutMs: TIMEOUT_MS })
    await producer.sendAll(records)
  }
}

async function exists({ admin }: Client): Promise<boolean> {
  return (await admin.describeTopic(MIGRATION_TOPIC).catch(nullFor(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))) !== null
}

async function create({ admin }: Client): Promise<void> {
  const { brokers } = await admin.describeCluster({ includeFenced: true })
  const replicationFactor = Math.min(MAX_REPLICAS, brokers.length)
  await admin
    .createTopic({ name: MIGRATION_TOPIC, partitions: 1, replicationFactor, configs: CONFIGS })
    .catch(nullFor(ErrorCode.TOPIC_ALREADY_EXISTS))
}

function nullFor(code: ErrorCode): (error: unknown) => null {
  return (error) => {
    if (error instanceof KafkaError && error.code === code) return null
    throw error
  }
}
