import type { ObjectEntry, Uuid } from '@millrace/base'

/** The folder with the claims and heartbeats of clusters. Its objects are empty, so one listing tells everything. */
export const OWNERS_FOLDER = 'owners/'

const KEY = /^owners\/(\d{10})-([\w-]{22})(?:\.(\d+)\.(\d+)|\.([\w-]{22}))$/

/** One incarnation of a cluster. Each restore has a higher counter; of equal counters the higher token wins. */
export interface Owner {
  readonly counter: number
  readonly token: Uuid
}

/** Shows that a broker of the owner was running. */
export interface Heartbeat {
  readonly key: string
  readonly wallMs: number
  /** For how long that broker writes without confirming its ownership again. */
  readonly leaseMs: number
}

/** An owner with the IDs of its claims and with its heartbeats, the latest one last. */
export interface ListedOwner extends Owner {
  readonly claims: readonly Uuid[]
  readonly heartbeats: readonly Heartbeat[]
}

/** Sorts in the order of precedence. */
export function ownerName({ counter, token }: Owner): string {
  return `${String(counter).padStart(10, '0')}-${token}`
}

/** The key of the object with which a cluster claims the bucket. */
export function claimKey(owner: Owner, claim: Uuid): string {
  return `${OWNERS_FOLDER}${ownerName(owner)}.${claim}`
}

export function heartbeatKey(owner: Owner, { wallMs, leaseMs }: Omit<Heartbeat, 'key'>): string {
  return `${OWNERS_FOLDER}${ownerName(owner)}.${String(Math.floor(wallMs)).padStart(14, '0')}.${leaseMs}`
}

/** The owners in a listing of `OWNERS_FOLDER`, the current one last. A heartbeat is enough to keep other clusters out. */
export function ownersIn(objects: readonly ObjectEntry[]): readonly ListedOwner[] {
  const owners = new Map<string, Owner & { claims: Uuid[]; heartbeats: Heartbeat[] }>()
  for (const { key } of objects) {
    const [, counter, token, wallMs, leaseMs, claim] = KEY.exec(key) ?? []
    if (token === undefined) continue
    const owner = owners.get(counter + token) ?? { counter: Number(counter), token, claims: [], heartbeats: [] }
    owners.set(counter + token, owner)
    if (claim !== undefined) owner.claims.push(claim)
    else owner.heartbeats.push({ key, wallMs: Number(wallMs), leaseMs: Number(leaseMs) })
  }
  return [...owners.values()]
}
