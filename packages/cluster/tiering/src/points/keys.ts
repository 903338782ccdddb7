import type { ObjectEntry, Random } from '@millrace/base'
import { type Owner, ownerName } from '../ownership/owners.ts'

/** The key prefix of the restore points. Their packs and bases are under a nested prefix. */
export const POINTS_PREFIX = 'points/'
export const DATA_PREFIX = 'points/data/'

const POINT_KEY = /^points\/(\d{10})-([\w-]{22})-(\d{12})-(\d+)-[0-9a-f]{16}\.point$/
const DATA_KEY = /^points\/data\/(\d{10})-([\w-]{22})\/((\d+)-[0-9a-f]{16}\.(?:pack|base))$/

/** A restore point with what its key says. */
export interface ListedPoint extends ObjectEntry {
  readonly owner: Owner
  /** One more than that of the point which it continues. Each owner begins at 1. */
  readonly sequence: number
  /** The wall time of the cut. */
  readonly takenMs: number
}

/** A pack or a base with what its key says. */
export interface ListedData extends ObjectEntry {
  readonly owner: Owner
  readonly name: string
  /** That of the point for which it was written. */
  readonly sequence: number
}

export function newPointKey(
  { owner, sequence, takenMs }: Omit<ListedPoint, keyof ObjectEntry>,
  random: Random,
): string {
  const numbers = `${String(sequence).padStart(12, '0')}-${String(takenMs).padStart(14, '0')}`
  return `${POINTS_PREFIX}${ownerName(owner)}-${numbers}-${randomHex(random)}.point`
}

export function newDataName(kind: 'pack' | 'base', sequence: number, random: Random): string {
  return `${sequence}-${randomHex(random)}.${kind}`
}

/** The points of an owner refer only to its own prefix, whose key has the empty name. */
export function dataKey(owner: Owner, name: string): string {
  return `${DATA_PREFIX}${ownerName(owner)}/${name}`
}

/** The points in a listing, the newest one last. */
export function parsePointListing(objects: readonly ObjectEntry[]): ListedPoint[] {
  const points = objects.flatMap(({ key, bytes }) => {
    const [, counter, token, sequence, takenMs] = POINT_KEY.exec(key) ?? []
    if (token === undefined) return []
    const owner = { counter: Number(counter), token }
    return [{ key, bytes, owner, sequence: Number(sequence), takenMs: Number(takenMs) }]
  })
  return points.sort((a, b) => (a.key < b.key ? -1 : 1))
}

/** Null for an object of another program. */
export function parseData({ key, bytes }: ObjectEntry): ListedData | null {
  const [, counter, token, name = '', sequence] = DATA_KEY.exec(key) ?? []
  if (token === undefined) return null
  return { key, bytes, name, owner: { counter: Number(counter), token }, sequence: Number(sequence) }
}

function randomHex(random: Random): string {
  return [random.uint32(), random.uint32()].map((word) => word.toString(16).padStart(8, '0')).join('')
}
