import type { ByteHandler, ByteStream, ByteStreams } from '@millrace/base'
import { apiByKey, type RequestHeader } from '@millrace/protocol'
import { OBSERVER_CLIENT_ID } from '../imitation/gateway.ts'
import { decodeFrame, type Piece, RequestSplitter } from '../request-splitter.ts'

/** The maximum number of bytes that may queue up behind a held request. A connection that sends more is closed. */
const MAX_QUEUED_BYTES = 128 * 1024 * 1024

type Predicate = (header: RequestHeader, request: unknown) => boolean

interface Rule {
  readonly apis: readonly string[]
  readonly matches: Predicate
  hasMatched: boolean
}

export interface Hold {
  hasArrived(): boolean
  release(): void
}

/**
 * Holds back requests on their way to a node. Later requests on the same connection queue up behind the held request.
 * If the connection closes before the release, all of these requests are lost.
 */
export class RequestHolds {
  private readonly rules = new Set<Rule>()
  /** One function per open connection, which delivers its released requests. */
  private readonly connections = new Set<() => void>()

  get openConnections(): number {
    return this.connections.size
  }

  /** Holds the matching requests of these APIs until they are released. */
  add(apis: readonly string[], matches: Predicate): Hold {
    const rule = { apis, matches, hasMatched: false }
    this.rules.add(rule)
    const release = (): void => {
      this.rules.delete(rule)
      for (const deliver of this.connections) deliver()
    }
    return { hasArrived: () => rule.hasMatched, release }
  }

  releaseAll(): void {
    this.rules.clear()
    for (const deliver of this.connections) deliver()
  }

  over(inner: ByteStreams): ByteStreams {
    return {
      connect: (to, handler) => inner.connect(to, handler),
      listen: (at, accept, done) => inner.listen(at, (client) => this.accept(client, accept(client)), done),
    }
  }

  private accept(client: ByteStream, node: ByteHandler): ByteHandler {
    const splitter = new RequestSplitter((key) => this.rulesOf(key).length > 0)
    const queue: Piece[] = []
    let queuedBytes = 0
    let holder: Rule | undefined
    const receive = (piece: Piece): void => {
      holder ??= piece.isRequest ? this.findRule(piece.bytes) : undefined
      if (holder === undefined) return node.data(piece.bytes)
      holder.hasMatched = true
      queue.push({ ...piece, bytes: new Uint8Array(piece.bytes) })
      queuedBytes += piece.bytes.length
      if (queuedBytes > MAX_QUEUED_BYTES) client.close()
    }
    const deliver = (): void => {
      if (holder === undefined || this.rules.has(holder)) return
      holder = undefined
      queuedBytes = 0
      queue.splice(0).forEach(receive)
    }
    this.connections.add(deliver)
    return {
      opened: () => node.opened(),
      data: (chunk) => splitter.push(chunk).forEach(receive),
      drained: () => node.drained(),
      closed: (why) => {
        this.connections.delete(deliver)
        node.closed(why)
      },
    }
  }

  private rulesOf(apiKey: number): readonly Rule[] {
    return [...this.rules].filter(({ apis }) => apis.includes(apiByKey(apiKey)?.name ?? ''))
  }

  private findRule(frame: Uint8Array): Rule | undefined {
    const decoded = decodeFrame(frame)
    if (decoded === null || decoded.value === null || decoded.header.clientId === OBSERVER_CLIENT_ID) return undefined
    return this.rulesOf(decoded.header.api.key).find(({ matches }) => matches(decoded.header, decoded.value))
  }
}
