import type { ObjectEntry, Random } from '@millrace/base'
import { type Owner, ownerName } from '../ownership/owners.ts'

/** The key prefix of the restore points. Their packs and bases are under a nested prefix. */
export const POINTS_PREFIX = 'points/'
export const DATA_PREFIX = 'points/data/'

const POINT_KEY = /^points\/(\d{10})-([\w-]{22})-(\d{12})-(\d+)-[0-9a-f]{16}\.point$/
const DATA_KEY = /^points\/data\/(\d{10})-([\w-]{22})\/((\d+)-[0-9a-f]{16}\.(?:pack|base))$/

/** A listed restore point, with the fields parsed from its key. */
export interface ListedPoint extends ObjectEntry {
  readonly owner: Owner
  /** The point's sequence number, one higher than its predecessor's. Each owner starts at 1. */
  readonly sequence: number
  /** The wall-clock time that the restore point captures. */
  readonly takenMs: number
}

/** A listed pack or base, with the fields parsed from its key. */
export interface ListedData extends ObjectEntry {
  readonly owner: Owner
  readonly name: string
  /** The sequence number of the point for which the object was written. */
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

/**
 * Returns the key of a pack or base. An empty name gives the owner's prefix, which holds all data objects of that
 * owner's points.
 */
export function dataKey(owner: Owner, name: string): string {
  return `${DATA_PREFIX}${ownerName(owner)}/${name}`
}

/** Parses the restore points in a bucket listing, oldest first. */
export function parsePointListing(objects: readonly ObjectEntry[]): ListedPoint[] {
  const points = objects.flatMap(({ key, bytes }) => {
    const [, counter, token, sequence, takenMs] = POINT_KEY.exec(key) ?? []
    if (token === undefined) return []
    const owner = { counter: Number(counter), token }
    return [{ key, bytes, owner, sequence: Number(sequence), takenMs: Number(takenMs) }]
  })
  return points.sort((a, b) => (a.key < b.key ? -1 : 1))
}

/** Parses the key of a pack or base. Returns null for an object written by another program. */
export function parseData({ key, bytes }: ObjectEntry): ListedData | null {
  const [, counter, token, name = '', sequence] = DATA_KEY.exec(key) ?? []
  if (token === undefined) return null
  return { key, bytes, name, owner: { counter: Number(counter), token }, sequence: Number(sequence) }
}

function randomHex(random: Random): string {
  return [random.uint32(), random.uint32()].map((word) => word.toString(16).padStart(8, '0')).join('')
}
