import { ErrorCode } from '@millrace/base'
import { ElectLeadersApi } from '@millrace/protocol'
import type { Role, SimClient } from './client.ts'

const UNCLEAN = 1
const TIMEOUT_MS = 5_000
const RETRY_US = 500_000

/** Requests an unclean leader election until it succeeds, and then ends. */
export class Elector implements Role {
  private readonly client: SimClient
  private readonly topic: string
  private readonly partition: number

  constructor(client: SimClient, topic: string, partition: number) {
    this.client = client
    this.topic = topic
    this.partition = partition
    client.after(0, () => this.request())
  }

  wake(): void {
    // Nothing to do: this role runs on its own timer.
  }

  private request(): void {
    const { client, topic, partition } = this
    const again = (): void => client.after(RETRY_US, () => this.request())
    const connection = client.connections.to(client.view.anyAddress())
    if (connection === null) return again()
    const request = {
      electionType: UNCLEAN,
      topicPartitions: [{ topic, partitions: [partition] }],
      timeoutMs: TIMEOUT_MS,
    }
    connection.request(ElectLeadersApi, connection.version(ElectLeadersApi, UNCLEAN), request, (response) => {
      const error = response?.replicaElectionResults[0]?.partitionResult[0]?.errorCode
      if (error !== ErrorCode.NONE && error !== ErrorCode.ELECTION_NOT_NEEDED) return again()
      client.schedule.post(0, client.incarnation, () => client.schedule.end(client.incarnation))
    })
  }
}
