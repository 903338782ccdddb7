import type { Operation } from '@millrace/history-checker'
import { ErrorCode, OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC } from '@millrace/base'
import {
  AlterPartitionReassignmentsApi,
  type Api,
  CreatePartitionsApi,
  CreateTopicsApi,
  DeleteRecordsApi,
  ElectLeadersApi,
  IncrementalAlterConfigsApi,
} from '@millrace/protocol'
import type { Role, SimClient } from './client.ts'
import type { PlannedTopic } from './shape.ts'
import { drawSettings } from './topic-settings.ts'
import type { WireConnection } from './wire.ts'

const TIMEOUT_MS = 5_000
const TOPIC_RESOURCE = 2
const SET = 0
const MAX_PARTITIONS = 6
const MAX_TOPICS = 5
const RETRY_US = 300_000

/** An admin request, and how its response is read. */
interface Request<Q, R> {
  readonly api: Api<Q, R>
  readonly request: Q
  /** Returns the error code in the response. */
  error(response: R): number
}

/** Creates the topics of the run one after the other, and then sends random admin requests for them. */
export class Admin implements Role {
  private readonly client: SimClient
  private readonly uncreated: PlannedTopic[]
  private inFlight: Operation | null = null

  constructor(client: SimClient) {
    this.client = client
    this.uncreated = client.context.topics.slice()
    client.after(0, () => this.createNext())
    const { adminMeanUs } = client.context.rates
    if (adminMeanUs > 0) client.after(client.draw.around(adminMeanUs), () => this.change(adminMeanUs))
  }

  get busy(): boolean {
    return this.inFlight !== null
  }

  wake(): void {
    // Nothing to do: this role runs on its own timer.
  }

  died(): void {
    if (this.inFlight !== null) this.end(this.inFlight, 'info')
  }

  private createNext(): void {
    const { client, uncreated } = this
    const topic = uncreated[0]
    if (topic === undefined || client.context.quiet) return
    const again = (): void => client.after(RETRY_US, () => this.createNext())
    const connection = this.inFlight === null ? this.anyConnection() : null
    if (connection === null) return again()
    this.create(topic, connection, (created) => {
      if (created) uncreated.shift()
      again()
    })
  }

  private create(topic: PlannedTopic, connection: WireConnection, done: (created: boolean) => void): void {
    const { name, partitions, replicas, minInSync } = topic
    const configs = [{ name: 'min.insync.replicas', value: String(minInSync) }]
    if (topic.isUnclean === true) configs.push({ name: 'unclean.leader.election.enable', value: 'true' })
    const wanted = { name, numPartitions: partitions, replicationFactor: replicas, assignments: [], configs }
    const operation = this.begin({ kind: 'create-topic', topic: name })
    this.request(connection, operation, {
      api: CreateTopicsApi,
      request: { topics: [wanted], timeoutMs: TIMEOUT_MS, validateOnly: false },
      // Treat TOPIC_ALREADY_EXISTS as success, because an earlier attempt may have created the topic.
      error: ({ topics }) =>
        topics[0]?.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS ? 0 : (topics[0]?.errorCode ?? -1),
      done,
    })
  }

  private change(meanUs: number): void {
    const { client } = this
    const { draw, context } = client
    client.after(draw.around(meanUs), () => this.change(meanUs))
    if (context.quiet || this.inFlight !== null || this.uncreated.length > 0) return
    const connection = this.anyConnection()
    if (connection === null) return
    const topic = draw.pick(context.topics)
    const reassign = context.rates.reassigns ? 40 : 0
    const kind = draw.weighted({ configs: 35, 'delete-records': 30, elect: 15, partitions: 10, topic: 10, reassign })
    if (kind === 'configs') this.changeConfig(topic, connection)
    else if (kind === 'delete-records') this.deleteRecords(topic)
    else if (kind === 'elect') this.electLeaders(connection)
    else if (kind === 'partitions') this.addPartition(topic, connection)
    else if (kind === 'reassign') this.reassign(topic, connection)
    else this.addTopic()
  }

  private changeConfig(topic: PlannedTopic, connection: WireConnection): void {
    const { draw, context } = this.client
    // Never lower `min.insync.replicas` below the planned value, which determines how many faults are safe.
    const min = Math.min(topic.replicas, ...context.topics.map(({ minInSync }) => minInSync))
    const configs: Record<string, string> = {
      ...drawSettings(draw),
      'segment.ms': String(draw.pick([200, 2_000, 60_000])),
      'min.insync.replicas': String(draw.between(min, Math.max(min, topic.replicas - 1))),
      'max.message.bytes': String(draw.pick([1_048_588, 50_000])),
      ...(topic.deleting
        ? {
            'retention.bytes': String(draw.pick([-1, 2_000, 100_000])),
            'retention.ms': String(draw.pick([-1, 3_000, 10_000])),
          }
        : {}),
    }
    const name = draw.pick(Object.keys(configs))
    const asked = topic.deleting && name.startsWith('retention') ? 'retention' : name
    const resource = {
      resourceType: TOPIC_RESOURCE,
      resourceName: topic.name,
      configs: [{ name, configOperation: SET, value: configs[name] as string }],
    }
    const value = name === 'min.insync.replicas' && { minInSync: Number(configs[name]) }
    this.request(connection, this.begin({ kind: 'admin', topic: topic.name, asked, ...value }), {
      api: IncrementalAlterConfigsApi,
      request: { resources: [resource], validateOnly: false },
      error: ({ responses }) => responses[0]?.errorCode ?? -1,
    })
  }

  /**
   * Deletes records up to the high watermark, or up to an offset. The request is rejected if the offset is above the
   * high watermark.
   */
  private deleteRecords(topic: PlannedTopic): void {
    const { draw, view } = this.client
    const partitions = view.partitionsOf(topic.name)
    if (!topic.deleting || partitions.length === 0) return
    const { partition, leader } = draw.pick(partitions)
    const connection = this.client.connectionTo(leader)
    if (connection === null) return
    const offset = draw.chance(20) ? -1 : draw.between(0, draw.pick([10, 200, 2_000]))
    const operation = this.begin({ kind: 'admin', topic: topic.name, partition, asked: 'delete-records', from: offset })
    const topics = [{ name: topic.name, partitions: [{ partitionIndex: partition, offset }] }]
    this.request(connection, operation, {
      api: DeleteRecordsApi,
      request: { topics, timeoutMs: TIMEOUT_MS },
      error: (response) => response.topics[0]?.partitions[0]?.errorCode ?? -1,
    })
  }

  private electLeaders(connection: WireConnection): void {
    this.request(connection, this.begin({ kind: 'admin', topic: '', asked: 'elect-leaders' }), {
      api: ElectLeadersApi,
      request: { electionType: 0, topicPartitions: null, timeoutMs: TIMEOUT_MS },
      error: ({ errorCode }) => errorCode,
    })
  }

  /**
   * Adds a partition to the topic. Sometimes tries to grow `__consumer_offsets` or `__transaction_state` instead. The
   * cluster must refuse that, because the partition counts of those topics determine where the coordinators are.
   */
  private addPartition(topic: PlannedTopic, connection: WireConnection): void {
    const { draw, view } = this.client
    const name = draw.chance(70) ? topic.name : draw.pick([OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC])
    const count = view.partitionsOf(name).length + 1
    if (count === 1 || count > MAX_PARTITIONS) return
    this.request(connection, this.begin({ kind: 'admin', topic: name, asked: 'create-partitions' }), {
      api: CreatePartitionsApi,
      request: {
        topics: [{ name, count, assignments: null }],
        timeoutMs: TIMEOUT_MS,
        validateOnly: false,
      },
      error: ({ results }) => results[0]?.errorCode ?? -1,
    })
  }

  /**
   * Moves a partition to other random brokers, without changing the number of replicas. Sometimes cancels a
   * reassignment instead.
   */
  private reassign(topic: PlannedTopic, connection: WireConnection): void {
    const { draw, view } = this.client
    const partitions = view.partitionsOf(topic.name)
    if (partitions.length === 0) return
    const brokers = view.brokerIds.slice()
    const target: number[] = []
    while (target.length < topic.replicas && brokers.length > 0)
      target.push(...brokers.splice(draw.between(0, brokers.length - 1), 1))
    if (target.length < topic.replicas) return
    const { partition } = draw.pick(partitions)
    const topicPartition = { topic: topic.name, partition }
    if (draw.chance(10)) return this.move(connection, topicPartition, null)
    // Cancel immediately, because most reassignments complete too quickly for a later cancellation.
    this.move(connection, topicPartition, target, (isBegun) => {
      if (isBegun && draw.chance(40) && !this.client.context.quiet) this.move(connection, topicPartition, null)
    })
  }

  // oxlint-disable-next-line max-params -- a request, and what follows it.
  private move(
    connection: WireConnection,
    topicPartition: { readonly topic: string; readonly partition: number },
    replicas: number[] | null,
    done: (isBegun: boolean) => void = () => {},
  ): void {
    const asked = replicas === null ? 'cancel-reassignment' : 'reassign'
    this.request(connection, this.begin({ kind: 'admin', ...topicPartition, asked }), {
      api: AlterPartitionReassignmentsApi,
      request: {
        timeoutMs: TIMEOUT_MS,
        allowReplicationFactorChange: true,
        topics: [{ name: topicPartition.topic, partitions: [{ partitionIndex: topicPartition.partition, replicas }] }],
      },
      error: ({ errorCode, responses }) => errorCode || (responses[0]?.partitions[0]?.errorCode ?? -1),
      done,
    })
  }

  private addTopic(): void {
    const { draw, context } = this.client
    if (context.topics.length >= MAX_TOPICS) return
    const like = draw.pick(context.topics)
    const topic = { ...like, name: `extra-${context.topics.length + 1}`, partitions: draw.between(1, 3) }
    context.topics.push(topic)
    this.uncreated.push(topic)
    this.createNext()
  }

  private anyConnection(): WireConnection | null {
    const { view, connections } = this.client
    return connections.to(view.anyAddress())
  }

  private begin(
    fields: Pick<Operation, 'kind' | 'topic' | 'asked' | 'from' | 'minInSync'> & { readonly partition?: number },
  ): Operation {
    const { client } = this
    const operation: Operation = {
      client: client.name,
      invokedUs: client.nowUs,
      endedUs: Number.POSITIVE_INFINITY,
      outcome: 'info',
      partition: -1,
      values: [],
      ...fields,
    }
    client.context.begun(operation)
    this.inFlight = operation
    return operation
  }

  private request<Q, R>(
    connection: WireConnection,
    operation: Operation,
    { api, request, error, done }: Request<Q, R> & { done?(created: boolean): void },
  ): void {
    const { view } = this.client
    connection.request(api, connection.version(api), request, (response) => {
      const code = response === null ? null : error(response)
      if (code !== null) operation.error = code
      if (code !== ErrorCode.NONE) view.invalidate()
      this.end(operation, toOutcome(code))
      done?.(code === ErrorCode.NONE)
    })
  }

  private end(operation: Operation, outcome: Operation['outcome']): void {
    this.inFlight = null
    operation.outcome = outcome
    operation.endedUs = this.client.nowUs
    this.client.context.ended(operation)
  }
}

/**
 * Errors that guarantee that nothing was changed. After a timeout or the loss of the controller, the outcome is
 * unknown.
 */
const REFUSED: ReadonlySet<number> = new Set([
  ErrorCode.OFFSET_OUT_OF_RANGE,
  ErrorCode.INVALID_PARTITIONS,
  ErrorCode.INVALID_REPLICATION_FACTOR,
  ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,
  ErrorCode.INVALID_CONFIG,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.POLICY_VIOLATION,
])

function toOutcome(code: number | null): Operation['outcome'] {
  if (code === ErrorCode.NONE) return 'ok'
  return code !== null && REFUSED.has(code) ? 'fail' : 'info'
}
