import { ErrorCode, errorName, IoError, type Uuid } from '@millrace/base'
import { decode, encodeToBytes } from '@millrace/codec'
import { encodeBatch, type Erasure, rowRecord } from '@millrace/metadata'
import { UpdateErasuresApi, type UpdateErasuresRequest, type UpdateErasuresResponse } from '@millrace/protocol'
import type { ControllerLink } from '../types.ts'

type Report = Partial<Pick<UpdateErasuresRequest, 'logs' | 'tiers' | 'saved' | 'point' | 'expired'>>

const TIMEOUT_MS = 10_000
const NOTHING = {
  begun: new Uint8Array(0),
  isFromBucket: false,
  logs: null,
  tiers: [],
  saved: [],
  point: null,
  expired: [],
}

/** Sends erasures and their progress to the controller. A call ends once this broker's image has the outcome. */
export class ErasureUpdates {
  readonly #controller: ControllerLink
  readonly #brokerId: number

  constructor(controller: ControllerLink, brokerId: number) {
    this.#controller = controller
    this.#brokerId = brokerId
  }

  begin(id: Uuid, erasure: Erasure, { isFromBucket = false } = {}): Promise<UpdateErasuresResponse> {
    return this.#send({ begun: encodeBatch([rowRecord('erasure', id, erasure)]), isFromBucket })
  }

  /** Rejects with an `IoError` unless the controller has recorded the report. */
  async report(report: Report): Promise<void> {
    const { errorCode } = await this.#send(report)
    if (errorCode === ErrorCode.NONE) return
    throw new IoError('EAGAIN', '', `the controller has not recorded the progress: ${errorName(errorCode)}`)
  }

  #send(fields: Partial<UpdateErasuresRequest>): Promise<UpdateErasuresResponse> {
    const { key: apiKey, request, response } = UpdateErasuresApi
    const [brokerId, { brokerEpoch }] = [this.#brokerId, this.#controller]
    const body = encodeToBytes(request, 0, { ...NOTHING, brokerId, brokerEpoch, ...fields })
    const forwarded = { apiKey, apiVersion: 0, clientId: `broker-${brokerId}`, body, timeoutMs: TIMEOUT_MS }
    return new Promise((resolve) =>
      this.#controller.forward(forwarded, (errorCode, bytes) =>
        resolve(errorCode === ErrorCode.NONE && bytes ? decode(response, 0, bytes) : { errorCode, errorMessage: null }),
      ),
    )
  }
}
