import type { ByteHandler, ByteStream, ByteStreams, ErrorCode } from '@millrace/base'
import { apiByKey, responseCorrelationId } from '@millrace/protocol'
import { OBSERVER_CLIENT_ID } from '../imitation/gateway.ts'
import { decodeFrame, RequestSplitter } from '../request-splitter.ts'
import type { Hold } from './holds.ts'
import { rejectRequest } from './rejection.ts'

const LENGTH_BYTES = 4

export interface Failure {
  readonly api: string
  /** The error with which a request is rejected, or null if it is applied and its response is lost. */
  readonly code: ErrorCode | null
  readonly clientId?: string
  readonly times?: number
}

interface Rule extends Failure {
  left: number
  hasStruck: boolean
}

/** The responses that replace those of the node, by correlation ID. Null closes the connection. */
type Replacements = Map<number, { readonly rule: Rule; readonly response: readonly Uint8Array[] | null }>

/** Rejects requests, or loses their responses. Connections without such a request are neither decoded nor copied. */
export class RequestFailures {
  private readonly rules = new Set<Rule>()

  add(failure: Failure): Hold {
    const rule = { ...failure, left: failure.times ?? 1, hasStruck: false }
    this.rules.add(rule)
    return { hasArrived: () => rule.hasStruck, release: () => void this.rules.delete(rule) }
  }

  releaseAll(): void {
    this.rules.clear()
  }

  over(inner: ByteStreams): ByteStreams {
    return {
      connect: (to, handler) => inner.connect(to, handler),
      listen: (at, accept, done) => inner.listen(at, (client) => this.accept(client, accept), done),
    }
  }

  private accept(client: ByteStream, accept: (stream: ByteStream) => ByteHandler): ByteHandler {
    const splitter = new RequestSplitter((key) => [...this.rules].some(({ api }) => api === apiByKey(key)?.name))
    const replacements: Replacements = new Map()
    const node = accept(withReplacements(client, replacements))
    return {
      opened: () => node.opened(),
      data: (chunk) => {
        for (const { bytes, isRequest } of splitter.push(chunk)) {
          const admitted = isRequest ? this.admit(bytes, replacements) : bytes
          if (admitted === null) return client.close()
          node.data(admitted)
        }
      },
      drained: () => node.drained(),
      closed: (why) => node.closed(why),
    }
  }

  /** Returns the frame that the node gets, or null if the connection must be closed. */
  private admit(frame: Uint8Array, replacements: Replacements): Uint8Array | null {
    const decoded = decodeFrame(frame)
    if (decoded === null || decoded.value === null || decoded.header.clientId === OBSERVER_CLIENT_ID) return frame
    const { header, value } = decoded
    const rule = [...this.rules].find(
      ({ api, clientId = header.clientId }) => api === header.api.name && clientId === header.clientId,
    )
    if (rule === undefined) return frame
    if (--rule.left <= 0) this.rules.delete(rule)
    const fault = rule.code === null ? { request: frame, response: null } : rejectRequest(header, value, rule.code)
    if (fault === null) rule.hasStruck = true
    else replacements.set(header.correlationId, { rule, response: fault.response })
    return fault?.request ?? null
  }
}

function withReplacements(client: ByteStream, replacements: Replacements): ByteStream {
  const write: ByteStream['write'] = (parts, written) => {
    if (replacements.size === 0) return client.write(parts, written)
    const frames: Uint8Array[] = []
    let isLost = false
    // A node writes only whole responses.
    for (let rest = Buffer.concat(parts); rest.length > 0 && !isLost;) {
      const frame = rest.subarray(0, LENGTH_BYTES + rest.readUInt32BE())
      rest = rest.subarray(frame.length)
      const id = responseCorrelationId(frame.subarray(LENGTH_BYTES))
      const { rule, response = [frame] } = replacements.get(id) ?? {}
      replacements.delete(id)
      if (rule !== undefined) rule.hasStruck = true
      if (response === null) isLost = true
      else frames.push(...response)
    }
    const isWritable = client.write([Buffer.concat(frames)], written)
    if (isLost) client.close()
    return isWritable
  }
  return {
    remote: client.remote,
    get certificateSubject() {
      return client.certificateSubject
    },
    write,
    pause: () => client.pause(),
    resume: () => client.resume(),
    close: () => client.close(),
  }
}
