import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { ErrorCode, errorName, ZERO_UUID } from '@millrace/base'
import { decodeResponse, encodeRequest, ProduceApi } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import type { Interval } from './timeline.ts'

const VERSION = 9
const RECORD_BYTES = 200
const LENGTH_BYTES = 4
const TIMEOUT_MS = 30_000

/** The kernel's monotonic clock, which the tracepoints use too. */
const nowUs = (): number => Number(process.hrtime.bigint()) / 1_000

/** Sends the same request again and again, one at a time. A real client would take more time than the nodes. */
export class Sender {
  private readonly socket: Socket
  private readonly request: Uint8Array

  constructor(port: number, topic: string) {
    const records = encodeBatch([{ timestamp: Date.now(), key: null, value: new Uint8Array(RECORD_BYTES) }])
    const topicData = [{ name: topic, topicId: ZERO_UUID, partitionData: [{ index: 0, records }] }]
    const request = { transactionalId: null, acks: -1, timeoutMs: TIMEOUT_MS, topicData }
    this.request = Buffer.concat(encodeRequest(ProduceApi, VERSION, 0, 'round-trip', request))
    const socket = connect({ host: '127.0.0.1', port, noDelay: true })
    // An error between two rounds fails the next one.
    this.socket = socket
      .on('error', () => {})
      .on('end', () => socket.destroy(new Error('the leader closed the connection')))
  }

  /** Returns when each request was sent and when its response arrived. */
  async send(count: number): Promise<Interval[]> {
    const trips: Interval[] = []
    while (trips.length < count) {
      if (this.socket.errored !== null) throw this.socket.errored
      const startUs = nowUs()
      this.socket.write(this.request)
      const [response] = (await once(this.socket, 'data')) as [Buffer]
      trips.push({ startUs, endUs: nowUs() })
      const { value } = decodeResponse(ProduceApi, VERSION, response.subarray(LENGTH_BYTES))
      const error = value.responses[0]?.partitionResponses[0]?.errorCode as ErrorCode
      if (error !== ErrorCode.NONE) throw new Error(`the leader rejected a record: ${errorName(error)}`)
    }
    return trips
  }

  [Symbol.dispose](): void {
    this.socket.destroy()
  }
}
