import { ErrorCode } from '@millrace/base'
import { FetchApi } from '@millrace/protocol'
import type { Role, SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import { fetchFrom } from '../fetch-request.ts'
import { IDS_SINCE } from '../fetch-session.ts'
import { readFetched } from '../fetched.ts'
import { sendRequest, sleep } from '../transactions/transactional-producer.ts'
import { toPartitionRef, type RecurringTopics } from './recurring-topics.ts'
import { VisitorOffsets } from './visitor-offsets.ts'

const RETRY_US = 50_000

/** Reads all records and committed offsets of the repeatedly recreated topics, once they have stopped changing. */
export class FinalVisitor implements Role {
  private readonly client: SimClient
  private readonly topics: RecurringTopics

  constructor(client: SimClient, topics: RecurringTopics, done: () => void) {
    this.client = client
    this.topics = topics
    client.view.wantIds()
    void this.readAll().then(done)
  }

  wake(): void {
    // Nothing to do: this role runs on its own timer.
  }

  private async readAll(): Promise<void> {
    const { client, topics } = this
    while (topics.names.some((name) => client.view.partitionsOf(name).length === 0)) await this.again()
    const offsets = new VisitorOffsets(client, topics)
    for (const byId of [false, true])
      while (!(await offsets.fetch(topics.viewsOf(client), byId, true))) await this.again()
    for (const view of topics.viewsOf(client)) await this.readLog(view)
  }

  private async readLog(view: PartitionView): Promise<void> {
    const { client, topics } = this
    for (let from = 0, end = 1; from < end;) {
      const connection = client.connectionTo(view.leader)
      const versions = [IDS_SINCE, FetchApi.versions[1]] as const
      const response = connection && (await sendRequest(connection, FetchApi, versions, fetchFrom(view, from)))
      const answer = response?.responses[0]?.partitions[0]
      if (answer?.errorCode !== ErrorCode.NONE) {
        await this.again()
        continue
      }
      const { values, next } = readFetched(answer.records, from)
      topics.end(
        client,
        topics.begin(client, { kind: 'poll', ...toPartitionRef(view, true), values: [...values] }),
        ErrorCode.NONE,
      )
      end = answer.highWatermark
      from = next > from ? next : end
    }
  }

  private again(): Promise<void> {
    this.client.view.invalidate()
    return sleep(this.client, RETRY_US)
  }
}
