import { type Address, formatAddress, isRetriable } from '@millrace/base'
import { isRetriableCode } from '../error-reactions.ts'
import { ClosedError, isUnsupported, KafkaError } from '../errors.ts'
import type { Bootstrap } from './bootstrap.ts'
import type { ConnectionPool } from './connection-pool.ts'
import type { Connection, ConnectionOptions } from './connection.ts'
import { firstResponse } from './first-response.ts'
import { IdleNames } from './idle-names.ts'
import { isStartingBroker } from './socket-errors.ts'

/** A request that any broker can handle, and that may be sent to several. */
export interface AnyRequest<R> {
  readonly pool: ConnectionPool
  readonly send: (connection: Connection) => Promise<R>
  /** Whether the request is quick enough to borrow another pool's idle connection instead of opening one. */
  readonly mayBorrow?: boolean
}

/** A response with the address that returned it. */
export interface Reply<R> {
  readonly response: R
  readonly from: Address
}

/** A broker that has not responded within this time may be unreachable, so the next one is tried in parallel. */
const HEAD_START_MS = 1_000
/**
 * How long lookups skip a failed broker. It is shorter than `UNKNOWN_TOPIC_TIMEOUT_MS`, so that the broker is asked
 * again before a topic is reported as missing.
 */
const FAILURE_BACKOFF_MS = 2_000
/**
 * How long the client remembers which broker answered the last lookup for a subject, such as a topic. This must exceed
 * the usual time between lookups, so that the next lookup can go to a different broker.
 */
const IDLE_MS = 3_600_000

/**
 * Tracks the known brokers, and chooses which one to query. A broker that is cut off from its cluster still responds,
 * but with stale leaders and coordinators, and the client cannot tell this from the response. A repeated lookup
 * therefore goes to a different broker than the previous one did.
 */
export class Brokers {
  private readonly options: ConnectionOptions
  private readonly bootstrap: Bootstrap
  private running: ReadonlyMap<number, Address> = new Map()
  /** When each address last failed. The entry is removed when the broker responds again. */
  private readonly failedAt = new Map<string, number>()
  /** For each name that was looked up, such as a topic: the address used last, and the value of `lookUps` then. */
  private readonly turns = new Map<string, { readonly address: string; readonly number: number }>()
  private readonly idle = new IdleNames(IDLE_MS, (subject) => this.turns.delete(subject))
  private readonly lenders = new Set<ConnectionPool>()
  private lookUps = 0

  constructor(options: ConnectionOptions, bootstrap: Bootstrap) {
    this.options = options
    this.bootstrap = bootstrap
  }

  get ids(): readonly number[] {
    return [...this.running.keys()]
  }

  addressOf(id: number): Address | undefined {
    return this.running.get(id)
  }

  /** Updates the list of running brokers. */
  replace(brokers: readonly (Address & { readonly nodeId: number })[]): void {
    this.running = new Map(brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }]))
    const all = new Set([...this.known, ...this.bootstrap.addresses].map(formatAddress))
    for (const address of this.failedAt.keys()) if (!all.has(address)) this.failedAt.delete(address)
  }

  /** The addresses of the running brokers. */
  get known(): readonly Address[] {
    return [...this.running.values()]
  }

  /**
   * Sends a request to any broker. The same broker is used for as long as it responds, because another broker could
   * return older metadata than the application has already seen.
   */
  sendToAny<R>(request: AnyRequest<R>): Promise<Reply<R>> {
    return this.bootstrap.search(() =>
      this.sendInOrder(this.byFailure([...this.known, ...this.unusedBootstrap]), request),
    )
  }

  /**
   * Sends a lookup for the given subjects, such as topics. Repeated lookups of a subject rotate through the known
   * brokers, and try bootstrap addresses last. With `orBootstrap`, a lookup tries the bootstrap addresses before it
   * falls back to the broker that answered last time.
   */
  async lookUp<R>(
    subjects: readonly string[],
    request: AnyRequest<R>,
    { orBootstrap = false } = {},
  ): Promise<Reply<R>> {
    const turns = subjects.flatMap((subject) => this.turns.get(subject) ?? [])
    const last = turns.toSorted((a, b) => a.number - b.number)[0]?.address
    const reply = await (last === undefined
      ? this.sendToAny(request)
      : this.bootstrap.search(() => this.sendInOrder(this.addressesAfter(last, { orBootstrap }), request, last)))
    const turn = { address: formatAddress(reply.from), number: ++this.lookUps }
    for (const subject of subjects) {
      this.turns.set(subject, turn)
      this.idle.touch(subject, this.options.world.now())
    }
    return reply
  }

  /**
   * Tries these addresses in order until one responds. By default, the search fails as soon as a broker rejects the
   * client, for example for a wrong password. If an address has accepted this client before, pass it as `accepted`.
   * Then only a rejection from that address ends the search.
   */
  sendInOrder<R>(
    addresses: readonly Address[],
    { pool, send, mayBorrow }: AnyRequest<R>,
    accepted?: string,
  ): Promise<Reply<R>> {
    const { world, connectTimeoutMs, requestTimeoutMs } = this.options
    const failed = (address: Address): void => this.markFailed(address)
    let unanswered = 0
    const sendInOrder = async (from: Address, isOver: () => boolean): Promise<Reply<R>> => {
      const sendOver = (connection: Connection): Promise<R> => {
        if (isOver()) throw new ClosedError('another broker has responded')
        unanswered++
        return send(connection).finally(() => unanswered--)
      }
      const sendOverOwn = (): Promise<R> => pool.connect(from).then(sendOver)
      const borrowed = mayBorrow && pool.existing(from) === null ? this.idleConnection(from) : null
      // The connection may be shared with a producer. If the producer closes it, retry on a connection from `pool`.
      // Only closing `pool` itself cancels the request.
      const response = await (borrowed === null ? sendOverOwn() : sendOver(borrowed)).catch((error: Error) =>
        error instanceof ClosedError && !isOver() ? sendOverOwn() : Promise.reject(error),
      )
      if (isRetriableCode((response as { readonly errorCode?: number }).errorCode ?? 0)) failed(from)
      else this.failedAt.delete(formatAddress(from))
      return { response, from }
    }
    return firstResponse(addresses, {
      world,
      send: (address, isOver) =>
        sendInOrder(address, isOver).catch((error: Error) => {
          if (!(error instanceof ClosedError) && !isUnsupported(error)) failed(address)
          throw error
        }),
      // The head start is the wait before the next broker is tried in parallel. Double it for each unanswered request,
      // so that an expensive request does not hit all brokers in quick succession.
      headStartMs: () => Math.min(HEAD_START_MS, connectTimeoutMs, requestTimeoutMs) * 2 ** unanswered,
      slow: failed,
      isFinal: (error, address) =>
        error instanceof ClosedError ||
        (error instanceof KafkaError && (accepted === undefined || accepted === formatAddress(address))),
      // If all addresses fail but the cluster was reachable before, prefer to report a retriable error. Otherwise a
      // non-retriable error from one misconfigured address would turn a temporary outage into a fatal failure.
      choose: (errors) => {
        const last = errors.at(-1) as Error
        const error = (this.running.size > 0 ? errors.findLast(isRetriable) : undefined) ?? last
        return (isRetriable(error) ? errors.findLast(isStartingBroker) : undefined) ?? error
      },
    })
  }

  markFailed(address: Address): void {
    this.failedAt.set(formatAddress(address), this.options.world.now())
  }

  /** Lets requests borrow a pool's idle connections. Returns a function that stops lending them. */
  lend(pool: ConnectionPool): () => void {
    this.lenders.add(pool)
    return () => void this.lenders.delete(pool)
  }

  private idleConnection(address: Address): Connection | null {
    for (const pool of this.lenders) {
      const connection = pool.existing(address)
      if (connection?.isIdle === true) return connection
    }
    return null
  }

  /** The bootstrap addresses that belong to no known broker. */
  private get unusedBootstrap(): readonly Address[] {
    const known = new Set(this.known.map(formatAddress))
    return this.bootstrap.addresses.filter((address) => !known.has(formatAddress(address)))
  }

  /** All addresses, beginning with the broker after `last`. */
  private addressesAfter(last: string, { orBootstrap }: { readonly orBootstrap: boolean }): readonly Address[] {
    const { world, requestTimeoutMs } = this.options
    const failedSince = world.now() - Math.min(FAILURE_BACKOFF_MS, requestTimeoutMs)
    const isLast = (address: Address): boolean => formatAddress(address) === last
    const isBackingOff = (address: Address): boolean =>
      (this.failedAt.get(formatAddress(address)) ?? failedSince) > failedSince
    const inTurn = (ring: readonly Address[]): readonly Address[] => {
      // If the last address is not in the list, start at a random broker.
      const next = ring.some(isLast) ? ring.findIndex(isLast) + 1 : Math.floor(world.random() * ring.length)
      return [...ring.slice(next), ...ring.slice(0, next)]
    }
    const [known, unusedBootstrap] = [inTurn(this.known), inTurn(this.unusedBootstrap)]
    const all = orBootstrap
      ? [...known, ...unusedBootstrap].toSorted((a, b) => Number(isLast(a)) - Number(isLast(b)))
      : [...known, ...unusedBootstrap]
    return [...all.filter((address) => !isBackingOff(address)), ...this.byFailure(all.filter(isBackingOff))]
  }

  /** Sorts the addresses so that failed ones come last, with the most recent failure at the end. */
  private byFailure(addresses: readonly Address[]): readonly Address[] {
    const failedAt = (address: Address): number => this.failedAt.get(formatAddress(address)) ?? -1
    return addresses.toSorted((a, b) => failedAt(a) - failedAt(b))
  }
}
