import { ErrorCode, MillraceError } from '@millrace/base'
import { type Client, KafkaError } from '@millrace/client'
import { type MovedTopic, toValueMap } from './moved-topics.ts'

/**
 * The oldest supported source version. Kafka 2.8 added DescribeCluster and topic IDs, and already has every other API
 * that a migration needs.
 */
const OLDEST_KAFKA = '2.8'

/** The settings of each running broker, by its id. */
export type BrokerSettings = ReadonlyMap<number, ReadonlyMap<string, string>>

/**
 * The broker setting that reports the ID of the source cluster configured in `migration.source.config`. The setting has
 * no value until the source has responded.
 */
export const SOURCE_OF_BROKER = 'migration.source.cluster.id'
export const SAME_CLUSTER = 'Point --from and migration.source.config at the same cluster.'

/** A running broker responds well within this timeout. */
const RESPONSE_MS = 5_000

/** Throws `MillraceError` if the source is too old to report its cluster id. */
export async function readClusterId({ admin }: Client): Promise<string> {
  try {
    return (await admin.describeCluster()).clusterId
  } catch (error) {
    if (!isUnsupported(error)) throw error
    throw new MillraceError('REQUEST_REFUSED', 'The source lacks the API DescribeCluster, which is required.', {
      cause: error,
      fix: `Upgrade it to Apache Kafka ${OLDEST_KAFKA} or newer.`,
    })
  }
}

/** Whether a broker lacks the API of a request. */
export function isUnsupported(error: unknown): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.UNSUPPORTED_VERSION
}

/**
 * Returns an error message if a mirror topic's source is not the cluster `clusterId`. Returns null if the cluster
 * matches, or if the mirror has no stored cluster ID.
 */
export function otherCluster({ sourceClusterId }: MovedTopic, clusterId: string): string | null {
  if (sourceClusterId === null || sourceClusterId === clusterId) return null
  return `it is a copy from cluster ${sourceClusterId}, but --from names cluster ${clusterId}`
}

/** Reads the settings of each broker, omitting brokers that do not respond. */
export async function brokerSettings({ admin }: Client): Promise<BrokerSettings> {
  const { brokers } = await admin.describeCluster()
  const found = await Promise.all(
    brokers.map(({ id }) =>
      admin.configs
        .describe([{ type: 'broker', name: String(id) }], { documentation: false, timeoutMs: RESPONSE_MS })
        .then(
          ([entries = []]) => [[id, toValueMap(entries)] as const],
          () => [],
        ),
    ),
  )
  return new Map(found.flat())
}

/** Names a broker that is configured with a different source cluster, or returns null. */
export function otherSource(brokers: BrokerSettings, clusterId: string): string | null {
  for (const [id, settings] of brokers) {
    const theirs = settings.get(SOURCE_OF_BROKER) ?? clusterId
    if (theirs !== clusterId)
      return `--from names cluster ${clusterId}, but broker ${id} copies from cluster ${theirs}.`
  }
  return null
}
