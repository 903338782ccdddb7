import type { Api } from '@millrace/protocol'
import type { ClientTimer } from '../world.ts'

/** A request that waits for its response. */
export interface InFlightRequest {
  readonly id: number
  readonly api: Api
  readonly version: number
  readonly resolve: (value: unknown) => void
  readonly reject: (error: Error) => void
  readonly timer: Pick<ClientTimer, 'cancel'>
  readonly sentAt: number
}

/** A request that is ready to be sent. */
export interface OutgoingRequest {
  readonly parts: readonly Uint8Array[]
  /** The entry that awaits the response, or null if the broker sends none. */
  readonly waiting: InFlightRequest | null
  /** Called when the operating system has the bytes. */
  readonly written?: (error?: Error | null) => void
}
