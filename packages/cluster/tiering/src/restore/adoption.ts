import { pluralize, RESTORE_GAP, RESTORE_OFFSET_GAP } from '@millrace/base'
import { NO_TIER_HEAD, type TierHead } from '@millrace/metadata'
import { objectKey, type ParsedName, parseObjectName, partitionPrefix } from '../format/keys.ts'
import { decodeManifest, decodePage, manifestExtent } from '../format/manifest.ts'
import type { Manifest, RemoteSegment, TieredPartition } from '../format/types.ts'
import { type Bucket, damageIn } from './bucket.ts'

/** A partition as the snapshot knows it. */
export interface KnownPartition extends TieredPartition {
  readonly leaderEpoch: number
  readonly head: TierHead | null
}

/** The remote data that a restored partition adopts from its prefix in the bucket. */
export interface Adoption {
  /** The new tier head, or null if the partition has never been tiered. */
  readonly head: TierHead | null
  /** The topic's full name from the manifest. The name in the prefix may be shortened. */
  readonly topic: string | null
  /** The highest leader epoch found in the snapshot or in any object name. */
  readonly leaderEpoch: number
  /** The last segment that is not just the offset gap of a restore. */
  readonly lastSegment: RemoteSegment | null
  /**
   * Counts the segments that are not restored because the chosen manifest does not list them. Only segments written for
   * a tier head version above `version` are counted, because only those may hold data that is still needed.
   */
  readonly unlisted: { readonly segments: number; readonly version: number }
  /** Evidence that uploaded records cannot be restored. */
  readonly damage: readonly string[]
}

/**
 * A restore skips this many leader epochs and head versions, because the lost cluster may have used higher ones than
 * the bucket shows.
 */
export { RESTORE_GAP }

/**
 * The maximum number of attempts to list and read a partition's objects. Retries are needed in a dry run, where a live
 * leader may replace a manifest between the listing and the download.
 */
const MAX_LISTINGS = 5
const NEAR_VERSIONS = 8

interface Stored extends ParsedName {
  readonly name: string
  readonly bytes: number
}

interface Candidate extends Stored {
  readonly manifest: Manifest | null
  readonly segments: readonly RemoteSegment[]
  readonly problem: string | null
}

/** Returns the adoption for a partition that has nothing in the bucket. */
export function withoutObjects(known: KnownPartition): Adoption {
  return chooseAdoption(known, [], [])
}

/**
 * Chooses the newest manifest whose objects all exist. The manifest is safe to use even if the controller never
 * committed it, because leaders upload only records below the high watermark. No segments are downloaded.
 */
export async function adopt(bucket: Bucket, known: KnownPartition): Promise<Adoption> {
  let before = ''
  for (let listings = 1; ; listings++) {
    const objects = await listObjects(bucket, known)
    const adoption = chooseAdoption(known, objects, await findCandidates(bucket, known, objects))
    const damage = adoption.damage.join()
    if (damage === '' || damage === before || listings === MAX_LISTINGS) return adoption
    before = damage
  }
}

/**
 * Checks that the objects of a tier head exist, without downloading segments. Returns an error message, or null if all
 * is well.
 */
export async function checkTier(bucket: Bucket, partition: TieredPartition, head: TierHead): Promise<string | null> {
  if (head.manifest === null || head.startOffset >= head.endOffset) return null
  const known = { ...partition, head, leaderEpoch: 0 }
  const objects = await listObjects(bucket, known)
  const stored = objects.find(({ name }) => name === head.manifest)
  if (stored === undefined) return `${head.manifest} is missing`
  return (await examine(bucket, known, { stored, sizes: new Map(objects.map(({ name, bytes }) => [name, bytes])) }))
    .problem
}

/**
 * Returns a tier head's intact segments, in order. If the head's manifest or one of its pages is lost, the segments are
 * looked up in other manifests of the same bucket owner, closest version first.
 */
export async function intactSegments(
  bucket: Bucket,
  partition: TieredPartition,
  head: TierHead,
): Promise<readonly RemoteSegment[]> {
  const known = { ...partition, head, leaderEpoch: 0 }
  const objects = await listObjects(bucket, known)
  const sizes = new Map(objects.map(({ name, bytes }) => [name, bytes]))
  const version = parseObjectName(head.manifest ?? '')?.version ?? head.version
  const distance = (entry: Stored): number => (entry.name === head.manifest ? -1 : Math.abs(entry.version - version))
  const manifests = objects.filter((entry) => entry.kind === 'manifest' && distance(entry) <= NEAR_VERSIONS)
  const listed: RemoteSegment[] = []
  for (const stored of manifests.toSorted((one, other) => distance(one) - distance(other)))
    for (const segment of (await examine(bucket, known, { stored, sizes })).segments) listed.push(segment)
  const intact: RemoteSegment[] = []
  for (const segment of listed.toSorted((one, other) => one.baseOffset - other.baseOffset)) {
    const { name, baseOffset, endOffset, bytes, indexBytes } = segment
    const fits = baseOffset >= (intact.at(-1)?.endOffset ?? 0) && endOffset <= head.endOffset
    if (fits && sizes.get(name) === bytes + indexBytes) intact.push(segment)
  }
  return intact
}

async function listObjects(bucket: Bucket, known: KnownPartition): Promise<readonly Stored[]> {
  const prefix = partitionPrefix(known)
  return (await bucket.list({ prefix })).objects.flatMap(({ key, bytes }): Stored[] => {
    const name = key.slice(prefix.length)
    const parsed = parseObjectName(name)
    return parsed === null ? [] : [{ ...parsed, name, bytes }]
  })
}

async function findCandidates(
  bucket: Bucket,
  known: KnownPartition,
  objects: readonly Stored[],
): Promise<readonly Candidate[]> {
  const sizes = new Map(objects.map(({ name, bytes }) => [name, bytes]))
  const candidates: Candidate[] = []
  for (const stored of findManifests(objects, known).toReversed()) {
    // Stop once an intact manifest has been found and the remaining ones are strictly older. Retries can leave several
    // manifests with the same epoch and version, and all of those must be examined.
    if (candidates.some((candidate) => candidate.problem === null && byOrigin(candidate, stored) < 0)) break
    candidates.push(await examine(bucket, known, { stored, sizes }))
  }
  return candidates
}

/**
 * Returns the manifest that was current at the cluster snapshot, and all manifests that may have been committed since.
 * A restore may have replaced the former with one of the same origin, which adds the offset gap.
 */
function findManifests(objects: readonly Stored[], known: KnownPartition): readonly Stored[] {
  const current = known.head?.manifest ?? ''
  const replaced = objects.some(({ name }) => name === current) ? null : parseObjectName(current)
  const isCurrent = (entry: Stored): boolean =>
    replaced === null ? entry.name === current : byOrigin(entry, replaced) === 0
  return objects.filter((entry) => entry.kind === 'manifest' && (isNewer(entry, known) || isCurrent(entry)))
}

/**
 * Whether an object may have been committed after the cluster snapshot. Older objects are used only if the snapshot's
 * tier head refers to them.
 */
function isNewer({ leaderEpoch, version }: ParsedName, known: KnownPartition): boolean {
  return leaderEpoch >= known.leaderEpoch && version > (known.head?.version ?? 0)
}

/** Sorts objects newest first, by leader epoch and then by version. */
function byOrigin(one: ParsedName, other: ParsedName): number {
  return other.leaderEpoch - one.leaderEpoch || other.version - one.version
}

async function examine(
  bucket: Bucket,
  known: KnownPartition,
  { stored, sizes }: { readonly stored: Stored; readonly sizes: ReadonlyMap<string, number> },
): Promise<Candidate> {
  const read = async <T>(name: string, decode: (bytes: Uint8Array, key: string) => T): Promise<T> =>
    decode(await bucket.get(objectKey(known, name)), name)
  let manifest: Manifest | null = null
  const segments: RemoteSegment[] = []
  const problems: string[] = []
  const skipPage = (error: unknown): RemoteSegment[] => {
    problems.push(damageIn(error))
    return []
  }
  try {
    manifest = await read(stored.name, decodeManifest)
    const start = Math.max(manifest.startOffset, known.head?.startOffset ?? 0)
    for (const page of manifest.pages)
      if (page.endOffset > start) segments.push(...(await read(page.name, decodePage).catch(skipPage)))
    segments.push(...manifest.segments)
    const lost = segments.filter(
      (segment) => segment.endOffset > start && sizes.get(segment.name) !== segment.bytes + segment.indexBytes,
    )
    const range = `between offsets ${lost[0]?.baseOffset} and ${lost.at(-1)?.endOffset}`
    const problem = lost.length === 0 ? null : `the bucket lacks ${pluralize(lost.length, 'segment')} ${range}`
    return { ...stored, manifest, segments, problem: problems[0] ?? problem }
  } catch (error) {
    return { ...stored, manifest, segments, problem: damageIn(error) }
  }
}

function chooseAdoption(known: KnownPartition, objects: readonly Stored[], candidates: readonly Candidate[]): Adoption {
  const readable = candidates
    .filter(({ manifest }) => manifest !== null)
    .toSorted((one, other) => byOrigin(one, other) || candidateEnd(other) - candidateEnd(one))
  const chosen = readable.find(({ problem }) => problem === null) ?? readable[0] ?? null
  const version = settledVersion(known, chosen)
  const listed = new Set(chosen?.segments.map(({ name }) => name))
  const unlisted = objects.filter(
    (entry) => entry.kind === 'segment' && entry.version > version && !listed.has(entry.name),
  )
  const damage = candidates.flatMap((candidate) =>
    chosen !== null && isSuperseded(candidate, chosen) ? [] : (candidate.problem ?? []),
  )
  return {
    head: known.head === null && objects.length === 0 ? null : buildHead(known, chosen, { objects, readable }),
    topic: chosen?.manifest?.topic ?? null,
    leaderEpoch: objects.reduce((highest, entry) => Math.max(highest, entry.leaderEpoch), known.leaderEpoch),
    lastSegment: chosen?.segments.findLast((segment) => !isRestoreGap(segment)) ?? null,
    unlisted: { segments: unlisted.length, version },
    damage: damage.length > 0 ? damage : missingManifest(known, chosen, unlisted),
  }
}

function isRestoreGap({ baseOffset, endOffset, maxTimestamp }: RemoteSegment): boolean {
  return maxTimestamp < 0 && (endOffset - baseOffset) % RESTORE_OFFSET_GAP === 0
}

/**
 * Whether `candidate` appears to be left over from a failed upload. If so, its missing objects do not indicate damage.
 * There are two signs, and either is enough:
 * - Its end offset is no higher than that of `chosen`.
 * - It still lists old segments that `chosen` has dropped.
 */
function isSuperseded(candidate: Candidate, chosen: Candidate): boolean {
  if (candidate === chosen || candidate.manifest === null || chosen.manifest === null) return false
  return (
    candidateEnd(candidate) <= candidateEnd(chosen) ||
    (candidate.segments[0]?.baseOffset ?? Infinity) < (chosen.segments[0]?.baseOffset ?? candidateEnd(chosen))
  )
}

function candidateEnd({ manifest }: Candidate): number {
  return manifest?.endOffset ?? 0
}

/**
 * Returns the tier head version up to which the chosen manifest is authoritative. If the manifest omits a segment of
 * this version or an older one, that segment is garbage rather than lost data.
 */
function settledVersion({ head }: KnownPartition, chosen: Candidate | null): number {
  if (chosen === null) return head?.manifest === null ? head.version : 0
  // Step back one version unless the tier head proves that this manifest was committed. Another manifest with the same
  // version may have been committed instead, and its segments would not be garbage.
  return chosen.name === head?.manifest ? chosen.version : chosen.version - 1
}

function missingManifest(known: KnownPartition, chosen: Candidate | null, unlisted: readonly Stored[]): string[] {
  const { manifest, version } = known.head ?? NO_TIER_HEAD
  if (chosen === null && manifest !== null)
    return [`${manifest} is missing; it was lost, or the topic's remote data was deleted after the snapshot`]
  // An upload in progress is at most one version ahead of the tier head. A segment with an even higher version means
  // that a manifest was lost.
  const inProgress = Math.max(chosen?.version ?? 0, version) + 1
  const hasLater = unlisted.some((segment) => segment.version > inProgress && isNewer(segment, known))
  return hasLater ? [`the manifest of its newest ${pluralize(unlisted.length, 'segment')} is missing`] : []
}

function buildHead(
  { head }: KnownPartition,
  chosen: Candidate | null,
  { objects, readable }: { readonly objects: readonly Stored[]; readonly readable: readonly Candidate[] },
): TierHead {
  const version = objects.reduce((highest, entry) => Math.max(highest, entry.version), head?.version ?? 0) + RESTORE_GAP
  // Use the highest known start offset, so that deleted records stay deleted whichever manifest is adopted.
  const startOffset = Math.max(head?.startOffset ?? 0, ...readable.map(({ manifest }) => manifest?.startOffset ?? 0))
  if (chosen !== null && chosen.manifest !== null)
    return { ...manifestExtent(chosen.manifest, chosen.name), version, startOffset }
  return { ...NO_TIER_HEAD, version, startOffset: Math.max(startOffset, head?.endOffset ?? 0) }
}
