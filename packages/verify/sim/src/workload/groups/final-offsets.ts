import type { Place } from '@millrace/history-checker'
import type { Role, SimClient } from '../client.ts'
import { askCommitted, type Committed } from './committed.ts'
import { Coordinator } from './coordinator.ts'

const AGAIN_US = 200_000

/** The partitions for which a group may have committed offsets. */
interface GroupPlaces {
  readonly group: string
  readonly places: readonly Place[]
}

/** A new client that fetches the committed offsets of a group, and retries until it succeeds. */
export class FinalOffsets implements Role {
  private readonly client: SimClient
  private readonly coordinator: Coordinator
  private readonly group: string
  private readonly places: readonly Place[]
  private readonly done: () => void
  private asking = false

  constructor(client: SimClient, { group, places }: GroupPlaces, done: () => void) {
    this.client = client
    this.group = group
    this.places = places
    this.done = done
    this.coordinator = new Coordinator(client, group)
    this.look()
  }

  wake(): void {
    // It has a timer of its own.
  }

  private look(): void {
    const { client, coordinator, group, places } = this
    client.after(AGAIN_US, () => this.look())
    const connection = this.asking ? null : coordinator.connection()
    if (connection === null) return
    this.asking = true
    askCommitted(client, { connection, group, as: null, places }, (committed, invokedUs) => {
      if (committed !== null) return this.told(committed, invokedUs)
      this.asking = false
      coordinator.doubt()
    })
  }

  private told(committed: readonly Committed[], invokedUs: number): void {
    const { client, group, places } = this
    places.forEach(({ topic, partition }, at) => {
      const times = { invokedUs, endedUs: client.nowUs }
      const told = { client: client.name, kind: 'committed', ...times, outcome: 'ok', final: true } as const
      client.crowd.ended({ ...told, values: [], topic, partition, group, answer: (committed[at] as Committed).offset })
    })
    this.done()
  }
}
