import { ListPartitionReassignmentsApi } from '@millrace/protocol'
import { encodeToBytes } from '@millrace/codec'
import { ErrorCode } from '@millrace/base'
import type { ControllerLink } from '../types.ts'

const VERSION = ListPartitionReassignmentsApi.versions[1]
/** How long to wait for the controller before falling back to the local metadata. */
const TIMEOUT_MS = 1000

interface RefreshedBroker {
  readonly controller: Pick<ControllerLink, 'forward'>
  readonly config: { readonly nodeId: number }
}

/**
 * Brings this broker's metadata up to date. Use it before telling a client that a resource does not exist: the resource
 * may have just been created through another broker, and clients do not retry.
 *
 * A refresh forwards a trivial request to the controller. That request completes only once this broker has applied all
 * earlier metadata. One request is in flight at a time, and calls made meanwhile share the next one.
 */
export class MetadataRefresh {
  private readonly broker: RefreshedBroker
  private waiting: ((isCurrent: boolean) => void)[] = []
  private inProgress = false

  constructor(broker: RefreshedBroker) {
    this.broker = broker
  }

  /**
   * Calls `done(true)` once this broker has all metadata committed before this call, or `done(false)` after one second
   * without a response.
   */
  refresh(done: (isCurrent: boolean) => void): void {
    this.waiting.push(done)
    if (!this.inProgress) this.queryController()
  }

  private queryController(): void {
    const { controller, config } = this.broker
    const callbacks = this.waiting
    this.waiting = []
    this.inProgress = true
    const request = {
      apiKey: ListPartitionReassignmentsApi.key,
      apiVersion: VERSION,
      clientId: `broker-${config.nodeId}`,
      body: encodeToBytes(ListPartitionReassignmentsApi.request, VERSION, { timeoutMs: TIMEOUT_MS, topics: [] }),
      timeoutMs: TIMEOUT_MS,
    }
    controller.forward(request, (error) => {
      this.inProgress = false
      if (this.waiting.length > 0) this.queryController()
      for (const done of callbacks) done(error === ErrorCode.NONE)
    })
  }
}
