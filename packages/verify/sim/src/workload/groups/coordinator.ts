import { type Address, ErrorCode } from '@millrace/base'
import { FindCoordinatorApi, type FindCoordinatorResponse } from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import type { Connections } from '../connections.ts'
import type { WireConnection } from '../wire.ts'

const PAUSE_US = 100_000
/** The first FindCoordinator version that supports multiple keys. */
const SEVERAL_SINCE = 4

/** The first FindCoordinator version that has a key type. */
const KEY_TYPE_SINCE = 1

/** Finds the coordinator of a group or a transactional ID, and keeps a dedicated connection to it. */
export class Coordinator {
  private readonly client: SimClient
  readonly group: string
  private readonly keyType: number
  private readonly connections: Connections
  private address: Address | null = null
  private inFlight = false
  private sentAtUs = Number.NEGATIVE_INFINITY

  /** The key type is 0 for a group and 1 for a transactional id. */
  constructor(client: SimClient, group: string, keyType = 0) {
    this.client = client
    this.group = group
    this.keyType = keyType
    this.connections = client.newConnections()
  }

  /** Returns the connection, or null if it is not ready. Starts a lookup if the coordinator is unknown. */
  connection(): WireConnection | null {
    if (this.address !== null) return this.connections.to(this.address)
    this.find()
    return null
  }

  /** Forgets the cached address. Call it when the coordinator has moved or stopped responding. */
  invalidate(): void {
    this.address = null
  }

  private find(): void {
    const { client, group, keyType } = this
    if (this.inFlight || client.nowUs - this.sentAtUs < PAUSE_US) return
    const connection = client.connections.to(client.view.anyAddress())
    if (connection === null) return
    this.inFlight = true
    this.sentAtUs = client.nowUs
    const version = connection.version(FindCoordinatorApi, keyType === 0 ? 0 : KEY_TYPE_SINCE)
    const request =
      version >= SEVERAL_SINCE ? { key: '', coordinatorKeys: [group] } : { key: group, coordinatorKeys: [] }
    connection.request(FindCoordinatorApi, version, { ...request, keyType }, (response) => {
      this.inFlight = false
      if (response !== null) this.take(response.coordinators[0] ?? response)
    })
  }

  private take({
    errorCode,
    host,
    port,
  }: FindCoordinatorResponse['coordinators'][number] | FindCoordinatorResponse): void {
    if (errorCode === ErrorCode.NONE) this.address = { host, port }
  }
}
