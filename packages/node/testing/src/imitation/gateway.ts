// A gateway sits between a node and one client connection, to imitate another Kafka service. It enforces that service's
// API versions and request size limit, and lets an interceptor rewrite requests and responses. The gateway never
// responds by itself: every response originates in the node, which keeps the responses in order.
import { setImmediate } from 'node:timers'
import { type ByteHandler, type ByteStream, type ByteStreams, ErrorCode, type Logger } from '@millrace/base'
import {
  type Api,
  apiByKey,
  ApiVersionsApi,
  type ApiVersionsResponse,
  decodeResponse,
  encodeRequest,
  encodeResponse,
  type RequestHeader,
  responseCorrelationId,
} from '@millrace/protocol'
import { rejectRequest } from '../faults/rejection.ts'
import { decodeFrame } from '../request-splitter.ts'
import type { ServiceProfile } from './services.ts'

/**
 * The client ID used by the test cluster's own methods. Gateways pass requests with this ID through unchanged, so that
 * the methods work whichever service is imitated.
 */
export const OBSERVER_CLIENT_ID = 'test-cluster-observer'

/** What an interceptor changes. */
export interface Interception {
  /** The error with which the request is rejected, so that it has no effect. */
  readonly error?: ErrorCode
  /** A replacement request to send to the node. */
  readonly request?: object
  /** These fields replace those of the node's response. */
  readonly response?: object
  /** Inspects the node's response. Returning `close` drops the response and closes the connection. */
  readonly onResponse?: (response: unknown) => 'pass' | 'close'
}

/** Inspects, and may change, the requests of one connection. */
export type Interceptor = (api: Api, request: unknown) => Interception

/** What the gateways of one listener do. */
export interface GatewayOptions {
  /** The service to imitate, or null to keep the versions and limits of the node. */
  readonly profile: ServiceProfile | null
  /** Creates the interceptor for each new connection. */
  readonly newInterceptor: (() => Interceptor) | null
}

/** Puts a gateway into every connection that a node accepts. */
export function withGateway(inner: ByteStreams, options: GatewayOptions, log: Logger): ByteStreams {
  return {
    connect: (to, handler) => inner.connect(to, handler),
    listen: (at, accept, done) => inner.listen(at, (client) => new Gateway(client, accept, { options, log }), done),
  }
}

const LENGTH_BYTES = 4
const MAX_REQUEST_BYTES = 100 * 1024 * 1024

class Gateway implements ByteStream, ByteHandler {
  readonly remote: string
  private readonly client: ByteStream
  private readonly node: ByteHandler
  private readonly profile: ServiceProfile | null
  private readonly maxRequestBytes: number
  private readonly intercept: Interceptor | undefined
  private readonly log: Logger
  private readonly requests = new Frames()
  private readonly responses = new Frames()
  /** The functions that rewrite pending responses, by correlation ID. */
  private readonly rewrites = new Map<number, (body: Uint8Array) => readonly Uint8Array[]>()
  private isClosed = false

  constructor(
    client: ByteStream,
    accept: (stream: ByteStream) => ByteHandler,
    { options, log }: { readonly options: GatewayOptions; readonly log: Logger },
  ) {
    this.remote = client.remote
    this.client = client
    this.profile = options.profile
    this.maxRequestBytes = options.profile?.maxRequestBytes ?? MAX_REQUEST_BYTES
    this.intercept = options.newInterceptor?.()
    this.log = log
    this.node = accept(this)
  }

  get certificateSubject(): string | undefined {
    return this.client.certificateSubject
  }

  data(chunk: Uint8Array): void {
    for (const frame of this.requests.push(chunk)) {
      const admitted = this.isClosed ? null : this.admit(frame)
      if (admitted !== null) this.node.data(admitted)
    }
    if (this.requests.nextBytes > this.maxRequestBytes) this.refuse(this.tooLarge)
  }

  write(parts: readonly Uint8Array[], written?: () => void): boolean {
    const frames = parts.flatMap((part) => this.responses.push(part)).flatMap((frame) => this.rewrite(frame))
    if (frames.length > 0 && !this.isClosed) return this.client.write(frames, written)
    if (written !== undefined) setImmediate(written)
    return true
  }

  pause(): void {
    this.client.pause()
  }

  resume(): void {
    this.client.resume()
  }

  close(): void {
    this.isClosed = true
    this.client.close()
  }

  opened(): void {
    this.node.opened()
  }

  drained(): void {
    this.node.drained()
  }

  closed(why: string): void {
    this.node.closed(why)
  }

  private get tooLarge(): string {
    return `the request is larger than ${this.maxRequestBytes} bytes`
  }

  /** Returns the frame to forward to the node, or null if the request was refused and the connection closed. */
  private admit(frame: Buffer): Uint8Array | null {
    if (frame.length - LENGTH_BYTES > this.maxRequestBytes) return this.refuse(this.tooLarge)
    const decoded = decodeFrame(frame)
    if (decoded === null || decoded.header.clientId === OBSERVER_CLIENT_ID) return frame
    const { header, value } = decoded
    const { api, apiVersion, correlationId, clientId } = header
    const { profile } = this
    if (profile !== null && api.key === ApiVersionsApi.key) {
      this.rewrites.set(correlationId, (body) => limitVersions(profile, header, body))
      return frame
    }
    if (profile !== null && apiVersion > (profile.versions[api.name] ?? -1))
      return this.refuse(`it does not support version ${apiVersion} of ${api.name}`)
    const { error, request, response, onResponse } = (value === null ? undefined : this.intercept?.(api, value)) ?? {}
    if (error !== undefined) {
      const rejection = rejectRequest(header, value, error)
      if (rejection === null) return this.refuse('a request with acks=0 was rejected')
      this.rewrites.set(correlationId, () => rejection.response)
      return rejection.request
    }
    if (response !== undefined || onResponse !== undefined)
      this.rewrites.set(correlationId, (body) => {
        const original = decodeResponse(api, apiVersion, body).value as object
        if (onResponse?.(original) === 'close') this.close()
        return encodeResponse(api, apiVersion, correlationId, { ...original, ...response })
      })
    return request === undefined
      ? frame
      : Buffer.concat(encodeRequest(api, apiVersion, correlationId, clientId, request))
  }

  private rewrite(frame: Buffer): readonly Uint8Array[] {
    if (this.rewrites.size === 0) return [frame]
    const body = frame.subarray(LENGTH_BYTES)
    const id = responseCorrelationId(body)
    const rewrite = this.rewrites.get(id)
    this.rewrites.delete(id)
    return rewrite?.(body) ?? [frame]
  }

  private refuse(reason: string): null {
    if (!this.isClosed) this.log.warn({ client: this.remote, reason }, 'the imitated service closed a connection')
    this.close()
    return null
  }
}

/**
 * Rewrites an ApiVersions response to match the imitated service. If the service does not support the version of the
 * request, the result is an error response encoded as version 0 (KIP-511).
 */
function limitVersions(
  { versions, hasFeatures }: ServiceProfile,
  { apiVersion, correlationId }: RequestHeader,
  body: Uint8Array,
): readonly Uint8Array[] {
  const { value } = decodeResponse(ApiVersionsApi, Math.min(apiVersion, ApiVersionsApi.versions[1]), body)
  const apiKeys = value.apiKeys
    .map((range) => ({
      ...range,
      maxVersion: Math.min(range.maxVersion, versions[apiByKey(range.apiKey)?.name ?? ''] ?? -1),
    }))
    .filter(({ minVersion, maxVersion }) => minVersion <= maxVersion)
  const limited: ApiVersionsResponse = {
    ...value,
    apiKeys,
    ...(!hasFeatures && { supportedFeatures: [], finalizedFeatures: [], finalizedFeaturesEpoch: -1 }),
  }
  if (apiVersion <= (versions[ApiVersionsApi.name] ?? 0))
    return encodeResponse(ApiVersionsApi, apiVersion, correlationId, limited)
  return encodeResponse(ApiVersionsApi, 0, correlationId, {
    ...limited,
    errorCode: ErrorCode.UNSUPPORTED_VERSION,
    apiKeys: apiKeys.filter(({ apiKey }) => apiKey === ApiVersionsApi.key),
  })
}

/** Splits a byte stream into frames. */
class Frames {
  /** The announced length of the incomplete frame; 0 until it is known. */
  nextBytes = 0
  private chunks: Uint8Array[] = []
  private bytes = 0

  /** Copies the chunk, and returns the frames that it completes, each with its length prefix. */
  push(chunk: Uint8Array): Buffer[] {
    this.chunks.push(Buffer.from(chunk))
    this.bytes += chunk.length
    if (this.bytes < LENGTH_BYTES + this.nextBytes) return []
    const frames: Buffer[] = []
    let rest = Buffer.concat(this.chunks)
    for (;;) {
      this.nextBytes = rest.length < LENGTH_BYTES ? 0 : rest.readUInt32BE()
      const end = LENGTH_BYTES + this.nextBytes
      if (rest.length < end) break
      frames.push(rest.subarray(0, end))
      rest = rest.subarray(end)
    }
    this.chunks = [rest]
    this.bytes = rest.length
    return frames
  }
}
