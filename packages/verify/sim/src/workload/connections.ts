import { addressText, type Address } from '@millrace/base'
import { WireConnection, type WireParts } from './wire.ts'

interface Slot {
  connection: WireConnection | null
  /** No new connection before this time. */
  retryAtUs: number
  failures: number
}

const FIRST_BACKOFF_US = 50_000
const MAX_BACKOFF_US = 1_000_000

/** Is called when the connections of a client change. */
export interface ConnectionsOwner {
  /** A connection is ready, or a failed one may be opened again. */
  wake(): void
  /** A connection ended. */
  lost(): void
}

/** The connections of a client, at most one to each broker. */
export class Connections {
  private readonly parts: WireParts
  private readonly owner: ConnectionsOwner
  private readonly slots = new Map<string, Slot>()
  private nextId: number

  /** `firstId` is the number of the first connection. It must be different for each client. */
  constructor(parts: WireParts, firstId: number, owner: ConnectionsOwner) {
    this.parts = parts
    this.nextId = firstId
    this.owner = owner
  }

  /** The connection to this broker, or null if it is not ready. It is opened then. */
  to(address: Address): WireConnection | null {
    const key = addressText(address)
    let slot = this.slots.get(key)
    if (slot === undefined) {
      slot = { connection: null, retryAtUs: 0, failures: 0 }
      this.slots.set(key, slot)
    }
    if (slot.connection === null && slot.retryAtUs <= this.parts.schedule.nowUs) this.open(address, slot)
    return slot.connection?.ready === true ? slot.connection : null
  }

  closeAll(): void {
    for (const { connection } of this.slots.values()) connection?.close()
  }

  private open(address: Address, slot: Slot): void {
    const { schedule, life, draw } = this.parts
    slot.connection = new WireConnection(this.nextId++, address, this.parts, {
      ready: () => {
        slot.failures = 0
        this.owner.wake()
      },
      closed: () => {
        slot.connection = null
        const longest = Math.min(MAX_BACKOFF_US, FIRST_BACKOFF_US * 2 ** slot.failures++)
        const waitUs = draw.between(Math.ceil(longest / 2), longest)
        slot.retryAtUs = schedule.nowUs + waitUs
        schedule.post(waitUs, life, () => this.owner.wake())
        this.owner.lost()
      },
    })
  }
}
