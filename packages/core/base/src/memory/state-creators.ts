import { detachedText } from './detached.ts'

/** The client that is charged for the state that a request creates. */
export interface StateOwner {
  readonly principal: string
  readonly clientId: string
  /** The client's IP address. */
  readonly address: string
  /** Makes the client wait after a refusal. It refers to the request, so a ledger must not keep it. */
  readonly refused?: () => void
}

/** A client that creates much state. If its client ID varies, `clientId` is a pattern that ends with `*`. */
export interface StateCreator extends Omit<StateOwner, 'refused'> {
  /** The pattern of most names that it claimed, such as `checkout-*`, or `*` if none clearly prevails. */
  readonly names: string
  /** The number of its claims that were admitted. */
  readonly created: number
  /** Its recent claims per second, including the refused ones. */
  readonly perSecond: number
}

/** A client's activity is forgotten with this time constant. */
export const MEMORY_MS = 3_600_000
/** Rates are averaged over about this time. */
export const RATE_MS = 20_000
/** Longer names are truncated, so that the tables have a size limit in bytes. */
export const MAX_NAME_LENGTH = 100
const MAX_ENTRIES = 1024
const TOP_COUNT = 5
const FILTER_BITS = 8192

/** Replaces the generated part of a name with `*`. That part starts at the first word with a digit or in hex. */
export function namePattern(name: string): string {
  return name.slice(0, MAX_NAME_LENGTH).replace(/(?<![a-z])(?:[a-z]*\d|[a-f]{8}).*/is, '*')
}

/** A sum whose terms decay exponentially. */
export class DecayingSum {
  private readonly timeConstantMs: number
  private value = 0
  private updatedMs = 0

  constructor(timeConstantMs: number) {
    this.timeConstantMs = timeConstantMs
  }

  at(nowMs: number): number {
    return this.value * Math.exp(Math.min(0, this.updatedMs - nowMs) / this.timeConstantMs)
  }

  add(amount: number, nowMs: number): void {
    this.value = this.at(nowMs) + amount
    this.updatedMs = nowMs
  }

  /** Cancels the decay since the last update. */
  hold(nowMs: number): void {
    this.updatedMs = nowMs
  }
}

/** A Bloom filter with one hash (FNV-1a). It starts over when it is half full, after about 5,000 names. */
export class SeenNames {
  private readonly bits = new Uint8Array(FILTER_BITS / 8)
  private setBits = 0

  /** Adds a name, and returns whether it is certainly new. */
  add(name: string): boolean {
    let hash = 0x81_1c_9d_c5
    for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01_00_01_93)
    const bit = (hash ^ (hash >>> 16)) & (FILTER_BITS - 1)
    const before = this.bits[bit >> 3] as number
    const after = before | (1 << (bit & 7))
    if (after === before) return false
    this.bits[bit >> 3] = after
    if (++this.setBits % (FILTER_BITS / 2) === 0) this.bits.fill(0)
    return true
  }
}

/** A table of limited size. When it is full, it drops the half of its entries that have the fewest bytes. */
export class HeavyHitters<Entry extends { readonly bytes: DecayingSum }> {
  private readonly entries = new Map<string, Entry>()

  get(key: string): Entry | undefined {
    return this.entries.get(key)
  }

  add(key: string, entry: Entry, nowMs: number): Entry {
    if (this.entries.size >= MAX_ENTRIES) {
      const weighed = Array.from(this.entries, ([name, { bytes }]) => ({ name, bytes: bytes.at(nowMs) }))
      const lightest = weighed.toSorted((a, b) => a.bytes - b.bytes).slice(0, MAX_ENTRIES / 2)
      for (const { name } of lightest) this.entries.delete(name)
    }
    this.entries.set(detachedText(key), entry)
    return entry
  }

  values(): Iterable<Entry> {
    return this.entries.values()
  }
}

class Activity {
  readonly bytes = new DecayingSum(MEMORY_MS)
  readonly claims = new DecayingSum(RATE_MS)
  readonly owner: { -readonly [Field in keyof StateOwner]: StateOwner[Field] }
  readonly sinceMs: number
  created = 0
  private names = ''
  private votes = 0
  private lead = 0

  constructor({ principal, clientId, address }: StateOwner, nowMs: number) {
    this.owner = { principal, address, clientId: detachedText(clientId) }
    this.sinceMs = nowMs
  }

  /** Counts a name in a majority vote, because applications can share a client ID and operators prune the winner. */
  vote(pattern: string): void {
    if (this.lead === 0) this.names = detachedText(pattern)
    this.lead += pattern === this.names ? 1 : -1
    this.votes++
  }

  describe(nowMs: number): StateCreator {
    // A young sum covers less than its time constant.
    const coveredMs = RATE_MS * -Math.expm1(-Math.max(nowMs - this.sinceMs, 1000) / RATE_MS)
    const perSecond = Math.round((100_000 * this.claims.at(nowMs)) / coveredMs) / 100
    const names = 2 * this.lead > this.votes ? this.names : '*'
    return { ...this.owner, names, created: this.created, perSecond }
  }
}

/** Finds the clients that claim the most state, in bounded memory. */
export class StateCreators {
  private readonly clients = new HeavyHitters<Activity>()
  /** The first claim of each client, by principal and address. It reveals client IDs that follow no pattern. */
  private readonly newcomers = new HeavyHitters<Activity>()

  record(owner: StateOwner, claim: { name: string; bytes: number; isAdmitted: boolean }, nowMs: number): void {
    const clientId = owner.clientId.slice(0, MAX_NAME_LENGTH)
    const pattern = namePattern(clientId)
    const host = `${owner.principal}\n${owner.address}`
    const key = `${host}\n${pattern}`
    const count = (table: HeavyHitters<Activity>, name: string, id: string): Activity => {
      const activity = table.get(name) ?? table.add(name, new Activity({ ...owner, clientId: id }, nowMs), nowMs)
      activity.bytes.add(claim.bytes, nowMs)
      activity.claims.add(1, nowMs)
      activity.vote(namePattern(claim.name))
      if (claim.isAdmitted) activity.created++
      return activity
    }
    if (this.clients.get(key) === undefined) count(this.newcomers, host, '*')
    const known = count(this.clients, key, clientId).owner
    if (known.clientId !== clientId && known.clientId !== pattern) known.clientId = detachedText(pattern)
  }

  /** Returns the clients that have recently claimed the most bytes, the heaviest first. */
  top(nowMs: number): StateCreator[] {
    const random = [...this.newcomers.values()].filter(({ created, claims }) => created + claims.at(nowMs) > 100)
    return [...this.clients.values(), ...random]
      .toSorted((a, b) => b.bytes.at(nowMs) - a.bytes.at(nowMs))
      .slice(0, TOP_COUNT)
      .map((activity) => activity.describe(nowMs))
  }
}
