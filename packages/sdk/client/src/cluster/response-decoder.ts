import { type Api, decodeResponse, decodeResponseInSteps, MetadataApi } from '@millrace/protocol'
import { ProtocolError } from '../errors.ts'
import { type ClientWorld, inTurns } from '../world.ts'

/** The bytes decoded per step: about 6,000 partitions, or a few milliseconds of work. */
const STEP_BYTES = 256 * 1024

/**
 * Decodes the responses of a connection. Large Metadata responses are decoded over several event loop turns, so that
 * they do not block the application.
 */
export class ResponseDecoder {
  private readonly world: Pick<ClientWorld, 'afterReading'>
  private readonly failed: (error: Error) => void
  /**
   * The latest response that is still being decoded. Later responses wait for it, because the client relies on seeing a
   * broker's metadata in order.
   */
  private last: Promise<unknown> | null = null

  /** `failed` is called if a response turns out to be invalid in a later turn. */
  constructor(world: Pick<ClientWorld, 'afterReading'>, failed: (error: Error) => void) {
    this.world = world
    this.failed = failed
  }

  /** Returns the response or a promise of it. Throws, or rejects with, `ProtocolError`. */
  decode({ api, version }: { readonly api: Api; readonly version: number }, frame: Uint8Array): unknown {
    if (api.key === MetadataApi.key && frame.length > STEP_BYTES)
      return this.inOrder(() =>
        inTurns(this.world, decodeResponseInSteps(api, version, frame, STEP_BYTES)).catch((cause: unknown) => {
          const error = undecodable(api, cause)
          this.failed(error)
          throw error
        }),
      )
    try {
      const { value } = decodeResponse(api, version, frame)
      return this.last === null ? value : this.inOrder(() => value)
    } catch (error) {
      throw undecodable(api, error)
    }
  }

  private inOrder(next: () => unknown): Promise<unknown> {
    const response = (this.last ?? Promise.resolve()).then(next)
    const settled = (): void => {
      if (this.last === response) this.last = null
    }
    this.last = response
    response.then(settled, settled)
    return response
  }
}

function undecodable({ name }: Api, cause: unknown): ProtocolError {
  return new ProtocolError(`cannot decode the ${name} response: ${String(cause)}`)
}
