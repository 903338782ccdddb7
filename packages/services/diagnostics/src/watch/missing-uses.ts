// Finds the groups and clients that use nonexistent topics, for the doctor and the console.
import { ErrorCode, isDeliveryTopic, isInternalTopic, NODE_USER, ownerOf, toChunks } from '@millrace/base'
import { type Admin, BatchError, type CallOptions, type GroupDescription, KafkaError } from '@millrace/client'
import type { MissingUse } from '../judge/missing-topics.ts'
import { parseSamples } from './metrics-text.ts'
import { partialResults } from './refresh-context.ts'

const GROUPS_PER_REQUEST = 50
/**
 * Matches the client IDs of Millrace's own tools. Their requests for missing topics are ignored, because the tools look
 * up any topic name that a user types.
 */
const TOOL = /^(?:(?:test-cluster-)?console|millrace-(?:cli|apply|migrate|migration))$/

/**
 * Whether a topic's absence is a problem. Returns false for topics that are created on demand, such as internal,
 * schedule and retry topics.
 */
function mustExist(topic: string): boolean {
  return ownerOf(topic) === null && !isDeliveryTopic(topic) && !isInternalTopic(topic)
}

/** The topics that the members of a group need. */
export function neededTopics({ members }: GroupDescription): readonly string[] {
  return [...new Set(members.flatMap(({ subscription = [] }) => subscription))].filter(mustExist)
}

/**
 * Finds the missing topics that these groups subscribe to. This reads the subscriptions rather than the committed
 * offsets, because deleting a topic also deletes its committed offsets.
 */
export async function findWaitingGroups(
  admin: Admin,
  groupIds: readonly string[],
  { listed, limits }: { readonly listed: Pick<ReadonlySet<string>, 'has'>; readonly limits?: CallOptions },
): Promise<readonly MissingUse[]> {
  const uses: MissingUse[] = []
  for (const chunk of toChunks(groupIds, GROUPS_PER_REQUEST)) {
    const groups = await partialResults(
      admin.groups.describe(chunk, { ...limits, subscriptions: true }),
      () => undefined,
    )
    for (const group of groups.filter((found) => found !== null))
      for (const topic of neededTopics(group))
        if (!listed.has(topic)) uses.push({ topic, role: 'group', name: group.groupId })
  }
  if (uses.length === 0) return []
  // Describe the topics by name, because a listing also omits topics that exist but are not authorized.
  const names = [...new Set(uses.map(({ topic }) => topic))]
  const outcomes: readonly unknown[] = await admin.describeTopics(names, limits).catch((error: unknown) => {
    if (error instanceof BatchError) return error.outcomes
    throw error
  })
  const missing = new Set(names.filter((_, at) => isUnknownTopic(outcomes[at])))
  return uses.filter(({ topic }) => missing.has(topic))
}

function isUnknownTopic(outcome: unknown): boolean {
  return outcome instanceof KafkaError && outcome.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}

/**
 * Collects the clients that keep requesting missing topics. The metrics of all nodes are combined, because a client may
 * request metadata from one node and write to another.
 */
export class WaitingClients {
  private readonly lookups: (readonly string[])[] = []
  private readonly producers = new Set<string>()

  /** Adds what a node reports at `/metrics`. */
  add(metrics: string): void {
    for (const { labels } of parseSamples(metrics, 'millrace_traffic_missing_topic_lookups')) this.lookups.push(labels)
    for (const { labels } of parseSamples(metrics, 'millrace_traffic_client_records_in_total'))
      this.producers.add(JSON.stringify(labels))
  }

  uses(): readonly MissingUse[] {
    return this.lookups.flatMap(([topic = '', user, clientId = '']) => {
      if (!mustExist(topic) || user === NODE_USER || TOOL.test(clientId)) return []
      const role = this.producers.has(JSON.stringify([user, clientId])) ? 'producer' : 'client'
      return { topic, role, name: `"${clientId}"${user === 'ANONYMOUS' ? '' : ` of user ${user}`}` }
    })
  }
}
