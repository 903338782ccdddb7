import { ZERO_UUID } from '@millrace/base'
import { CreateTopicsApi, DeleteTopicsApi } from '@millrace/protocol'
import { MARK } from '../../invariants/topic-incarnations.ts'
import type { SimClient } from '../client.ts'
import { sendRequest } from '../transactions/transactional-producer.ts'
import { TransactionalRole } from '../transactions/transactional-role.ts'
import type { WireConnection } from '../wire.ts'
import { drawSettings } from '../topic-settings.ts'
import type { RecurringTopics } from './recurring-topics.ts'

const TIMEOUT_MS = 5_000
/** The first version of DeleteTopics with topic ids. */
const IDS_SINCE = 6

/**
 * Deletes and recreates topics. Two of these clients run concurrently, so each may delete a topic that the other
 * created.
 */
export class TopicChanger extends TransactionalRole {
  private readonly topics: RecurringTopics

  constructor(client: SimClient, topics: RecurringTopics) {
    super(client, client.context.rates.changeMeanUs)
    this.topics = topics
    client.view.wantIds()
  }

  protected async step(): Promise<void> {
    const { client, topics } = this
    const { draw, view, nowUs } = client
    const connection = client.connections.to(view.anyAddress())
    if (connection === null) return
    const missing = topics.names.find((name) => view.partitionsOf(name).length === 0)
    const name = missing ?? draw.pick(topics.names)
    if (missing !== undefined || nowUs >= topics.calmFromUs || name === topics.names[0])
      return this.create(connection, name)
    // Send both requests without a delay, so that the controller often handles them in the same event loop turn.
    const both = [this.delete(connection, name)]
    if (draw.chance(70)) both.push(this.create(connection, name))
    await Promise.all(both)
  }

  private async create(connection: WireConnection, name: string): Promise<void> {
    const { client, topics } = this
    const { draw, context } = client
    const { replicas = 1, minInSync = 1 } = context.topics[0] ?? {}
    const mark = topics.newMark()
    const configs = { ...drawSettings(draw), 'min.insync.replicas': String(minInSync), [MARK]: mark }
    const topic = {
      name,
      numPartitions: draw.between(1, 2),
      replicationFactor: replicas,
      assignments: [],
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    }
    const operation = topics.begin(client, { kind: 'create-topic', topic: name, asked: 'create-topic', mark })
    const request = { topics: [topic], timeoutMs: TIMEOUT_MS, validateOnly: false }
    const response = await sendRequest(connection, CreateTopicsApi, CreateTopicsApi.versions, request)
    topics.end(client, operation, response?.topics[0]?.errorCode)
  }

  private async delete(connection: WireConnection, name: string): Promise<void> {
    const { client, topics } = this
    const topicId = client.draw.chance(50) ? client.view.idOf(name) : null
    const named = topicId === null ? {} : { topicId }
    const operation = topics.begin(client, { kind: 'admin', topic: name, asked: 'delete-topic', ...named })
    const version = connection.version(DeleteTopicsApi, topicId === null ? 0 : IDS_SINCE)
    const one = topicId === null ? { name, topicId: ZERO_UUID } : { name: null, topicId }
    const request = { topics: version < IDS_SINCE ? [] : [one], topicNames: [name], timeoutMs: TIMEOUT_MS }
    const response = await sendRequest(connection, DeleteTopicsApi, [version, version], request)
    topics.end(client, operation, response?.responses[0]?.errorCode)
  }
}
