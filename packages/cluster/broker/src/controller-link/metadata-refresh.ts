import { ListPartitionReassignmentsApi } from '@millrace/protocol'
import { encodeToBytes } from '@millrace/codec'
import { ErrorCode } from '@millrace/base'
import type { ControllerLink } from '../types.ts'

const VERSION = ListPartitionReassignmentsApi.versions[1]
/** After this time the metadata of this broker is used as it is. */
const TIMEOUT_MS = 1000

interface RefreshedBroker {
  readonly controller: Pick<ControllerLink, 'forward'>
  readonly config: { readonly nodeId: number }
}

/**
 * Brings the metadata of this broker up to date. Use it before responding that something does not exist: another broker
 * may have created it a moment ago, and clients do not retry. It sends the controller a short request, because a
 * forwarded request completes only when this broker has applied everything that was decided before. One such request
 * is sent at a time; calls in between wait for the next one.
 */
export class MetadataRefresh {
  private readonly broker: RefreshedBroker
  private waiting: ((isCurrent: boolean) => void)[] = []
  private inProgress = false

  constructor(broker: RefreshedBroker) {
    this.broker = broker
  }

  /** Calls `done` once this broker knows what the controller knew at the time of this call; with false if there is no response within a second. */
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
