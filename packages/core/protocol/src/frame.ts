import { ErrorCode } from '@millrace/base'
import { decodeFrom, decodeInSteps, EncodeError, encodeTo, Reader, TooManyElementsError, Writer } from '@millrace/codec'
import type { DecodeError, DecodeLimits } from '@millrace/codec'
import type { Api } from './api.ts'
import { readRequestHeader, readResponseHeader, writeRequestHeader, writeResponseHeader } from './header.ts'
import type { RequestHeader } from './header.ts'
import { ApiVersionsApi } from './messages/18-api-versions.ts'
import type { ApiVersionsResponse } from './messages/18-api-versions.ts'

/**
 * The maximum number of array elements in a response. It is higher than for requests, because a response may list every
 * partition of a large cluster, and a client trusts its broker. A partition with five replicas takes 11 elements:
 * itself, five replicas and five ISR members. Offline replicas can add more.
 */
const RESPONSE_LIMITS: DecodeLimits = { maxElements: 20_000_000 }

/**
 * The maximum total number of array elements in a request, at any depth. It is limited because each element costs the
 * broker a few microseconds. But it must be high enough for Kafka's tools, which may name all of a broker's groups or
 * topics in one request.
 */
export const MAX_REQUEST_ELEMENTS = 100_000
const REQUEST_LIMITS: DecodeLimits = { maxElements: MAX_REQUEST_ELEMENTS }

/** A received request. The value has the type of `header.api.request`. */
export interface DecodedRequest {
  readonly header: RequestHeader
  /** The request body, or null if `header.supported` is false or `refusal` is set. */
  readonly value: unknown
  /**
   * Set if the request was rejected only for having more than {@link MAX_REQUEST_ELEMENTS} elements. Otherwise null.
   */
  readonly refusal: DecodeError | null
  /** The end of the body in the frame. */
  readonly bodyEnd: number
}

/**
 * Decodes a request frame, excluding its four-byte length prefix. Byte fields are views of the frame. Throws
 * `DecodeError` for an invalid or unsupported request, and the connection is then closed without a response.
 *
 * Trailing bytes are ignored, as in Kafka, because librdkafka 2.16 sends three extra bytes after a Metadata request for
 * all topics.
 */
export function decodeRequest(frame: Uint8Array): DecodedRequest {
  const reader = new Reader(frame, REQUEST_LIMITS)
  const header = readRequestHeader(reader)
  if (!header.supported) return { header, value: null, refusal: null, bodyEnd: frame.length }
  try {
    const value = decodeFrom(header.api.request, header.apiVersion, reader)
    return { header, value, refusal: null, bodyEnd: reader.at }
  } catch (error) {
    if (!(error instanceof TooManyElementsError)) throw error
    return { header, value: null, refusal: error, bodyEnd: frame.length }
  }
}

/**
 * Encodes a response, including its length prefix, as the parts of one vectored write. Long record and byte fields are
 * not copied, and must not change until they are sent. Throws `EncodeError` if the version cannot represent the value.
 */
export function encodeResponse<R>(
  api: Api<unknown, R>,
  version: number,
  correlationId: number,
  value: R,
): Uint8Array[] {
  const writer = new Writer()
  writer.int32(0)
  writeResponseHeader(writer, api, version, correlationId)
  encodeTo(api.response, version, value, writer)
  return finishFrame(writer)
}

/** Encodes a request as parts, like {@link encodeResponse}. */
export function encodeRequest<Q>(
  api: Api<Q>,
  version: number,
  correlationId: number,
  clientId: string | null,
  value: Q,
): Uint8Array[] {
  const writer = new Writer()
  writer.int32(0)
  writeRequestHeader(writer, api, { version, correlationId, clientId })
  encodeTo(api.request, version, value, writer)
  return finishFrame(writer)
}

/**
 * The correlation id at the start of a response frame, which identifies the request. Throws `DecodeError` if the frame
 * is too short.
 */
export function responseCorrelationId(frame: Uint8Array): number {
  return new Reader(frame).int32()
}

/**
 * Decodes a response frame, excluding its four-byte length prefix. `version` is the version of the request. Throws
 * `DecodeError`.
 *
 * If an ApiVersions request is too new for a broker, the broker responds in version 0 with UNSUPPORTED_VERSION
 * (KIP-511). This function handles that case too.
 */
export function decodeResponse<R>(
  api: Api<unknown, R>,
  version: number,
  frame: Uint8Array,
): { readonly correlationId: number; readonly value: R } {
  const reader = new Reader(frame, RESPONSE_LIMITS)
  const correlationId = readResponseHeader(reader, api, version)
  const value = decodeFrom(api.response, responseVersion(api, version, frame), reader)
  reader.expectEnd()
  return { correlationId, value }
}

/** Like {@link decodeResponse}, but yields after about every `stepBytes` of input. It does not support ApiVersions. */
export function* decodeResponseInSteps<R>(
  api: Api<unknown, R>,
  version: number,
  frame: Uint8Array,
  stepBytes: number,
): Generator<void, R> {
  const reader = new Reader(frame, RESPONSE_LIMITS)
  readResponseHeader(reader, api, version)
  const value = yield* decodeInSteps(api.response, version, { reader, stepBytes })
  reader.expectEnd()
  return value
}

/**
 * Encodes the response to an ApiVersions request whose version is unsupported. The response uses version 0, and lists
 * only the version range of ApiVersions itself, so that the client can retry with a supported version (KIP-511).
 */
export function encodeUnsupportedApiVersions(correlationId: number): Uint8Array[] {
  const [minVersion, maxVersion] = ApiVersionsApi.advertised
  const value: ApiVersionsResponse = {
    errorCode: ErrorCode.UNSUPPORTED_VERSION,
    apiKeys: [{ apiKey: ApiVersionsApi.key, minVersion, maxVersion }],
    throttleTimeMs: 0,
    supportedFeatures: [],
    finalizedFeaturesEpoch: -1,
    finalizedFeatures: [],
    zkMigrationReady: false,
  }
  return encodeResponse(ApiVersionsApi, 0, correlationId, value)
}

function responseVersion(api: Api, version: number, frame: Uint8Array): number {
  if (api.key !== ApiVersionsApi.key || frame.length < 6) return version
  const errorCode = (((frame[4] as number) << 24) | ((frame[5] as number) << 16)) >> 16
  return errorCode === ErrorCode.UNSUPPORTED_VERSION ? 0 : version
}

/** Fills in the frame length, for which the writer reserved its first four bytes, and returns the frame's parts. */
export function finishFrame(writer: Writer): Uint8Array[] {
  const length = writer.size - 4
  if (length > 0x7fff_ffff) throw new EncodeError(`a frame of ${length} bytes is longer than the protocol allows`)
  const parts = writer.parts()
  const first = parts[0] as Uint8Array
  first[0] = length >>> 24
  first[1] = length >>> 16
  first[2] = length >>> 8
  first[3] = length
  return parts
}
