import { type Draw, ErrorCode } from '@millrace/base'
import {
  type Api,
  decodeRequest,
  decodeResponse,
  encodeResponse,
  ProduceApi,
  type ProduceRequest,
} from '@millrace/protocol'

/** A response that the client waits for. */
interface Expected {
  readonly api: Api
  readonly version: number
  readonly id: number
  /** The error to inject into the response, or null to leave it unchanged. */
  readonly code: ErrorCode | null
}

const { UNKNOWN_SERVER_ERROR, REQUEST_TIMED_OUT, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, NOT_COORDINATOR } =
  ErrorCode
const { COORDINATOR_NOT_AVAILABLE, COORDINATOR_LOAD_IN_PROGRESS, LEADER_NOT_AVAILABLE } = ErrorCode
const OF_COORDINATORS = [
  UNKNOWN_SERVER_ERROR,
  COORDINATOR_NOT_AVAILABLE,
  COORDINATOR_LOAD_IN_PROGRESS,
  NOT_COORDINATOR,
] as const
const OF_LEADERS = [UNKNOWN_SERVER_ERROR, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, LEADER_NOT_AVAILABLE] as const

/**
 * The errors to inject into responses, by API. They stand in for faults that simulated nodes never have. Only the
 * response is altered, and the broker still executes the request. An API that changes state therefore lists only errors
 * that a real broker could return after making the change.
 */
const ERRORS: Readonly<Partial<Record<string, readonly ErrorCode[]>>> = {
  Produce: [
    UNKNOWN_SERVER_ERROR,
    REQUEST_TIMED_OUT,
    NOT_LEADER_OR_FOLLOWER,
    KAFKA_STORAGE_ERROR,
    ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ],
  Fetch: [
    ...OF_LEADERS,
    ErrorCode.REPLICA_NOT_AVAILABLE,
    ErrorCode.UNKNOWN_LEADER_EPOCH,
    ErrorCode.OFFSET_NOT_AVAILABLE,
  ],
  ListOffsets: [...OF_LEADERS, REQUEST_TIMED_OUT, ErrorCode.OFFSET_NOT_AVAILABLE],
  Metadata: [UNKNOWN_SERVER_ERROR, LEADER_NOT_AVAILABLE],
  FindCoordinator: [UNKNOWN_SERVER_ERROR, COORDINATOR_NOT_AVAILABLE],
  JoinGroup: OF_COORDINATORS,
  SyncGroup: [...OF_COORDINATORS, ErrorCode.REBALANCE_IN_PROGRESS],
  Heartbeat: [...OF_COORDINATORS, ErrorCode.REBALANCE_IN_PROGRESS],
  ConsumerGroupHeartbeat: OF_COORDINATORS,
  OffsetCommit: [...OF_COORDINATORS, REQUEST_TIMED_OUT],
  OffsetFetch: [...OF_COORDINATORS, ErrorCode.UNSTABLE_OFFSET_COMMIT],
  InitProducerId: OF_COORDINATORS,
}

export interface ResponseErrorOptions {
  /** Returns how many of every 1,000 responses are currently replaced with errors. */
  readonly errorsPer1000: () => number
  /** Whether to inject only retriable errors. */
  readonly hasOnlyRetriableErrors?: boolean
  readonly trace: (text: string) => void
}

/** Intercepts one connection between the real client and a broker, and replaces some responses with errors. */
export class ResponseErrors {
  private readonly draw: Draw
  private readonly options: ResponseErrorOptions
  private readonly expected: Expected[] = []
  private rest: Buffer = Buffer.alloc(0)

  constructor(draw: Draw, options: ResponseErrorOptions) {
    this.draw = draw
    this.options = options
  }

  /** Called when the client sends a request. */
  onRequest(parts: readonly Uint8Array[]): void {
    const { header, value } = decodeRequest(Buffer.concat(parts).subarray(4))
    const { api, apiVersion: version, correlationId: id } = header
    if (api.key === ProduceApi.key && (value as ProduceRequest).acks === 0) return
    const { errorsPer1000, hasOnlyRetriableErrors = false } = this.options
    const codes = ERRORS[api.name]?.filter((code) => !hasOnlyRetriableErrors || code !== UNKNOWN_SERVER_ERROR)
    const isReplaced = codes !== undefined && this.draw.between(1, 1_000) <= errorsPer1000()
    this.expected.push({ api, version, id, code: isReplaced ? this.draw.pick(codes) : null })
  }

  /** Called with each chunk of bytes from the broker. */
  onResponse(chunk: Uint8Array, deliver: (bytes: Uint8Array) => void): void {
    this.rest = Buffer.concat([this.rest, chunk])
    while (this.rest.length >= 4 && this.rest.length >= 4 + this.rest.readInt32BE(0)) {
      const end = 4 + this.rest.readInt32BE(0)
      const frame = this.rest.subarray(0, end)
      this.rest = this.rest.subarray(end)
      const expected = this.expected.shift() as Expected
      deliver(expected.code === null ? frame : this.replaced(expected, expected.code, frame))
    }
  }

  private replaced({ api, version, id }: Expected, code: ErrorCode, frame: Buffer): Uint8Array {
    const { value } = decodeResponse(api, version, Buffer.from(frame.subarray(4)))
    this.options.trace(`gets error ${code} for ${api.name}`)
    const isWhole = this.draw.chance(50)
    try {
      return Buffer.concat(encodeResponse(api, version, id, withCode(value, code, isWhole)))
    } catch {
      // This version has no top-level error code, so set the error on the nested entries.
      return Buffer.concat(encodeResponse(api, version, id, withCode(value, code, !isWhole)))
    }
  }
}

/** Sets the error code at the top level of a response, or in each of its nested entries. */
function withCode(value: unknown, code: ErrorCode, isHere: boolean): unknown {
  if (Array.isArray(value)) return value.map((item) => withCode(item, code, true))
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
  if ('errorCode' in value && isHere) return { ...value, errorCode: code }
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, withCode(item, code, true)]))
}
