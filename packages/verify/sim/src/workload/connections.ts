import { type Address, exponentialBackoff, formatAddress, getOrInsert } from '@millrace/base'
import { WireConnection, type WireDeps } from './wire.ts'

interface Slot {
  connection: WireConnection | null
  /** The earliest time for the next connection attempt. */
  retryAtUs: number
  failures: number
}

const FIRST_BACKOFF_US = 50_000
const MAX_BACKOFF_US = 1_000_000

/** Callbacks for changes in a client's connections. */
export interface ConnectionsOwner {
  /** Called when a connection is ready, or when a failed connection may be retried. */
  wake(): void
  /** Called when a connection has closed. */
  lost(): void
}

/** The connections of a client, at most one to each broker. */
export class Connections {
  private readonly deps: WireDeps
  private readonly owner: ConnectionsOwner
  private readonly slots = new Map<string, Slot>()
  private nextId: number

  /** `firstId` is the number of the first connection. It must be different for each client. */
  constructor(deps: WireDeps, firstId: number, owner: ConnectionsOwner) {
    this.deps = deps
    this.nextId = firstId
    this.owner = owner
  }

  /** Returns the connection to this broker if it is ready. Otherwise starts connecting and returns null. */
  to(address: Address): WireConnection | null {
    const key = formatAddress(address)
    const slot = getOrInsert(this.slots, key, () => ({ connection: null, retryAtUs: 0, failures: 0 }))
    if (slot.connection === null && slot.retryAtUs <= this.deps.schedule.nowUs) this.open(address, slot)
    return slot.connection?.ready === true ? slot.connection : null
  }

  private open(address: Address, slot: Slot): void {
    const { schedule, incarnation, draw } = this.deps
    slot.connection = new WireConnection(this.nextId++, address, this.deps, {
      ready: () => {
        slot.failures = 0
        this.owner.wake()
      },
      closed: () => {
        slot.connection = null
        const longest = exponentialBackoff({ first: FIRST_BACKOFF_US, max: MAX_BACKOFF_US }, slot.failures++)
        const waitUs = draw.between(Math.ceil(longest / 2), longest)
        slot.retryAtUs = schedule.nowUs + waitUs
        schedule.post(waitUs, incarnation, () => this.owner.wake())
        this.owner.lost()
      },
    })
  }
}
