import { type ObjectEntry, sortedByKey, type Uuid } from '@millrace/base'

/** The key prefix of the claims and heartbeats of clusters. */
export const OWNERS_PREFIX = 'owners/'

const KEY = /^owners\/(\d{10})-([\w-]{22})(?:\.(\d+)\.(\d+)|\.([\w-]{22}))$/

/**
 * A cluster that has claimed the bucket. The current owner is the one with the highest counter, with ties going to the
 * higher token. Each restore claims the bucket with a counter above all existing ones.
 */
export interface Owner {
  readonly counter: number
  readonly token: Uuid
}

/** A heartbeat in the format of earlier releases: an empty object with the timestamp and lease duration in its key. */
export interface LegacyHeartbeat {
  readonly key: string
  readonly wallMs: number
  /** How long the broker keeps writing without confirming its ownership again. */
  readonly leaseMs: number
}

/** An owner with the IDs of its claims. */
export interface ListedOwner extends Owner {
  readonly claims: readonly Uuid[]
  readonly legacyHeartbeats: readonly LegacyHeartbeat[]
}

/** Formats an owner so that names sort by precedence. */
export function ownerName({ counter, token }: Owner): string {
  return `${String(counter).padStart(10, '0')}-${token}`
}

/** The key of the object with which a cluster claims the bucket. */
export function claimKey(owner: Owner, claim: Uuid): string {
  return `${OWNERS_PREFIX}${ownerName(owner)}.${claim}`
}

/** Parses the bucket's owners from a listing of `OWNERS_PREFIX`. The current owner comes last. */
export function ownersIn(objects: readonly ObjectEntry[]): readonly ListedOwner[] {
  const owners = new Map<string, Owner & { claims: Uuid[]; legacyHeartbeats: LegacyHeartbeat[] }>()
  for (const { key } of sortedByKey(objects)) {
    const [, counter, token, wallMs, leaseMs, claim] = KEY.exec(key) ?? []
    if (token === undefined) continue
    const owner = owners.get(counter + token) ?? { counter: Number(counter), token, claims: [], legacyHeartbeats: [] }
    owners.set(counter + token, owner)
    if (claim !== undefined) owner.claims.push(claim)
    else owner.legacyHeartbeats.push({ key, wallMs: Number(wallMs), leaseMs: Number(leaseMs) })
  }
  return [...owners.values()]
}
