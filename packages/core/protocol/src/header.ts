import { DecodeError, Reader } from '@millrace/codec'
import type { Writer } from '@millrace/codec'
import type { Api } from './api.ts'
import { ApiVersionsApi } from './messages/18-api-versions.ts'
import { apiByKey } from './registry.ts'

/** The header of a request. */
export interface RequestHeader {
  readonly api: Api
  readonly apiKey: number
  readonly apiVersion: number
  /** The client's ID for the request, which the response echoes. It may be negative. */
  readonly correlationId: number
  readonly clientId: string | null
  /**
   * Whether the request's version is supported. It can be false only for ApiVersions, because other unsupported
   * requests cause a DecodeError. If it is false, skip the body and respond with `encodeUnsupportedApiVersions`
   * (KIP-511).
   */
  readonly supported: boolean
  /** The start of the body in the frame. */
  readonly bodyAt: number
}

/**
 * Returns the request header version: 2 (with a tag section) for flexible API versions, otherwise 1. Only
 * ControlledShutdown, which Kafka has removed, used version 0.
 */
export function requestHeaderVersion(api: Api, version: number): 1 | 2 {
  return isFlexible(api, version) ? 2 : 1
}

/**
 * Returns the response header version: 1 for flexible API versions, otherwise 0. ApiVersions always uses 0, because a
 * client must read that response before it knows the broker's versions.
 */
export function responseHeaderVersion(api: Api, version: number): 0 | 1 {
  return isFlexible(api, version) && api.key !== ApiVersionsApi.key ? 1 : 0
}

/**
 * Decodes the header of a request frame, excluding the length prefix. Throws `DecodeError` if the header is invalid, or
 * its API or version is unsupported. The connection is then closed without a response.
 */
export function decodeRequestHeader(frame: Uint8Array): RequestHeader {
  return readRequestHeader(new Reader(frame))
}

export function readRequestHeader(reader: Reader): RequestHeader {
  const apiKey = reader.int16()
  const apiVersion = reader.int16()
  const correlationId = reader.int32()
  const api = apiByKey(apiKey)
  if (api === undefined) throw new DecodeError(`unknown API key ${apiKey}`)
  const supported = apiVersion >= api.versions[0] && apiVersion <= api.versions[1]
  if (!supported && api.key !== ApiVersionsApi.key)
    throw new DecodeError(
      `${api.name} is supported in versions ${api.versions[0]} to ${api.versions[1]}, not ${apiVersion}`,
    )
  const clientId = readClassicString(reader)
  if (requestHeaderVersion(api, apiVersion) === 2) skipTags(reader)
  return { api, apiKey, apiVersion, correlationId, clientId, supported, bodyAt: reader.at }
}

export interface RequestHeaderFields {
  readonly version: number
  readonly correlationId: number
  readonly clientId: string | null
}

export function writeRequestHeader(
  writer: Writer,
  api: Api,
  { version, correlationId, clientId }: RequestHeaderFields,
): void {
  writer.int16(api.key)
  writer.int16(version)
  writer.int32(correlationId)
  // The client ID is never a compact string, not even in header version 2, so that an older broker can read it.
  if (clientId === null) writer.int16(-1)
  else writer.text(clientId, false)
  if (requestHeaderVersion(api, version) === 2) writer.uint8(0)
}

/** Reads the header of a response and returns the correlation id. */
export function readResponseHeader(reader: Reader, api: Api, version: number): number {
  const correlationId = reader.int32()
  if (responseHeaderVersion(api, version) === 1) skipTags(reader)
  return correlationId
}

export function writeResponseHeader(writer: Writer, api: Api, version: number, correlationId: number): void {
  writer.int32(correlationId)
  if (responseHeaderVersion(api, version) === 1) writer.uint8(0)
}

function isFlexible(api: Api, version: number): boolean {
  return api.flexible !== null && version >= api.flexible
}

function readClassicString(reader: Reader): string | null {
  const length = reader.int16()
  if (length === -1) return null
  if (length < -1) throw new DecodeError(`clientId: invalid length ${length}`)
  return reader.text(length)
}

/** Skips the tagged fields of a header. None is defined yet, but newer peers may send some. */
function skipTags(reader: Reader): void {
  const count = reader.uvarint()
  reader.expectElements(count, 2)
  let last = -1
  for (let i = 0; i < count; i++) {
    const tag = reader.uvarint()
    if (tag <= last) throw new DecodeError(`tag ${tag} follows tag ${last} in the header`)
    last = tag
    reader.skip(reader.uvarint())
  }
}
