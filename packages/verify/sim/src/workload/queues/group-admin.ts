import { ErrorCode } from '@millrace/base'
import {
  AlterShareGroupOffsetsApi,
  type Api,
  DeleteGroupsApi,
  DeleteShareGroupOffsetsApi,
  DescribeShareGroupOffsetsApi,
} from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import { Coordinator } from '../groups/coordinator.ts'
import type { JobLog } from './jobs.ts'
import { GROUP } from './plan.ts'
import type { QueueContext } from './context.ts'

const RETRY_US = 200_000
/**
 * The timeout for requests that change offsets. It is long because these requests wait for the share coordinator. With
 * a short timeout, the original request could take effect after its retry.
 */
const CHANGE_US = 12_000_000
/** Errors that mean that the group or its state has already been deleted. */
const ABSENT: ReadonlySet<number> = new Set([ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])

/** Reads and changes the offsets of the share group. Changes are retried until they succeed. */
export class GroupAdmin {
  /** The errors of the last attempt to change something. */
  errors: readonly number[] = []
  private readonly context: QueueContext
  private readonly client: SimClient
  private readonly coordinator: Coordinator

  constructor(context: QueueContext, client: SimClient) {
    this.context = context
    this.client = client
    this.coordinator = new Coordinator(client, GROUP)
    client.begin({ wake: () => undefined })
  }

  /** Returns the start offsets that the coordinator can currently report. */
  async starts(): Promise<ReadonlyMap<JobLog, number>> {
    const response = await this.request(DescribeShareGroupOffsetsApi, { groups: [{ groupId: GROUP, topics: null }] }, 0)
    const starts = new Map<JobLog, number>()
    const [group] = response?.groups ?? []
    if (group !== undefined && group.errorCode !== ErrorCode.NONE) this.coordinator.invalidate()
    for (const { topicId, partitions } of group?.topics ?? [])
      for (const { partitionIndex, startOffset, errorCode } of partitions) {
        const log = this.context.jobs.logOf(topicId, partitionIndex)
        if (log !== undefined && errorCode === ErrorCode.NONE) starts.set(log, startOffset)
      }
    return starts
  }

  reset(starts: ReadonlyMap<JobLog, number>): Promise<void> {
    const topics = [...Map.groupBy(starts, ([log]) => log.topic)].map(([topicName, own]) => ({
      topicName,
      partitions: own.map(([log, startOffset]) => ({ partitionIndex: log.partition, startOffset })),
    }))
    return this.change(AlterShareGroupOffsetsApi, { groupId: GROUP, topics }, ({ errorCode, responses }) => [
      errorCode,
      ...responses.flatMap(({ partitions }) => partitions.map((result) => result.errorCode)),
    ])
  }

  deleteOffsets(): Promise<void> {
    const topics = this.context.plan.topics.map(({ name }) => ({ topicName: name }))
    return this.change(DeleteShareGroupOffsetsApi, { groupId: GROUP, topics }, (response) =>
      [response, ...response.responses].map(({ errorCode }) => errorCode).filter((error) => !ABSENT.has(error)),
    )
  }

  deleteGroup(): Promise<void> {
    return this.change(DeleteGroupsApi, { groupsNames: [GROUP] }, ({ results }) =>
      results.map(({ errorCode }) => errorCode).filter((error) => !ABSENT.has(error)),
    )
  }

  private async change<Q, R>(api: Api<Q, R>, request: Q, errorsOf: (response: R) => number[]): Promise<void> {
    for (;;) {
      const response = await this.request(api, request, CHANGE_US)
      this.errors = response === null ? [ErrorCode.NETWORK_EXCEPTION] : errorsOf(response).filter(Boolean)
      if (this.errors.length === 0) return
      if (response !== null) this.coordinator.invalidate()
      await new Promise<void>((resolve) => this.client.after(RETRY_US, resolve))
    }
  }

  /** Sends a request to the coordinator. Resolves with null if there is no connection or no response. */
  private request<Q, R>(api: Api<Q, R>, request: Q, moreUs: number): Promise<R | null> {
    const { client, coordinator } = this
    return new Promise((resolve) => {
      const answered = (response: R | null): void => {
        if (response === null) coordinator.invalidate()
        resolve(response)
      }
      client.after(0, () => {
        const connection = coordinator.connection()
        if (connection !== null) return connection.request(api, connection.version(api), request, answered, moreUs)
        if (client.draw.chance(20)) coordinator.invalidate()
        resolve(null)
      })
    })
  }
}
