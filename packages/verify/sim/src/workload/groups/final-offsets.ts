import type { TopicPartition } from '@millrace/history-checker'
import type { Role, SimClient } from '../client.ts'
import { fetchCommitted, type Committed } from './committed.ts'
import { Coordinator } from './coordinator.ts'

const RETRY_US = 200_000

/** The partitions for which a group may have committed offsets. */
interface GroupPartitions {
  readonly group: string
  readonly partitions: readonly TopicPartition[]
}

/** A new client that fetches the committed offsets of a group, and retries until it succeeds. */
export class FinalOffsets implements Role {
  private readonly client: SimClient
  private readonly coordinator: Coordinator
  private readonly group: string
  private readonly partitions: readonly TopicPartition[]
  private readonly done: () => void
  private inFlight = false

  constructor(client: SimClient, { group, partitions }: GroupPartitions, done: () => void) {
    this.client = client
    this.group = group
    this.partitions = partitions
    this.done = done
    this.coordinator = new Coordinator(client, group)
    this.poll()
  }

  wake(): void {
    // Nothing to do: this role runs on its own timer.
  }

  private poll(): void {
    const { client, coordinator, group, partitions } = this
    client.after(RETRY_US, () => this.poll())
    const connection = this.inFlight ? null : coordinator.connection()
    if (connection === null) return
    this.inFlight = true
    fetchCommitted(client, { connection, group, as: null, partitions }, (committed, invokedUs) => {
      if (committed !== null) return this.recordOffsets(committed, invokedUs)
      this.inFlight = false
      coordinator.invalidate()
    })
  }

  private recordOffsets(committed: readonly Committed[], invokedUs: number): void {
    const { client, group, partitions } = this
    partitions.forEach(({ topic, partition }, at) => {
      const times = { invokedUs, endedUs: client.nowUs }
      const recordOffsets = { client: client.name, kind: 'committed', ...times, outcome: 'ok', final: true } as const
      client.context.ended({
        ...recordOffsets,
        values: [],
        topic,
        partition,
        group,
        answer: (committed[at] as Committed).offset,
      })
    })
    this.done()
  }
}
