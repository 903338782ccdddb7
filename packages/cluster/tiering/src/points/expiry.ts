import { toChunks, type Uuid } from '@millrace/base'
import { NO_TIER_HEAD, partitionIdKey, type TierHead } from '@millrace/metadata'
import { type Owner, ownerName } from '../ownership/owners.ts'
import { type Bucket, mapConcurrently } from '../restore/bucket.ts'
import { decodeHeader } from './format.ts'
import { DATA_PREFIX, type ListedData, type ListedPoint, parseData } from './keys.ts'
import { listPoints, loadPoint } from './reader.ts'

const ITEMS_PER_STEP = 2000

/** What the kept points of one owner refer to. A point has only what its predecessor has and new objects, so the oldest one suffices. */
export interface References {
  readonly owner: Owner
  /** That of the oldest kept point. */
  readonly sequence: number
  /** Its packs and its base. */
  readonly names: ReadonlySet<string>
  /** Its heads, by `partitionIdKey`. */
  readonly heads: ReadonlyMap<string, TierHead>
  /** The topics whose remote tier any of the kept points refers to. */
  readonly tieredTopics: ReadonlySet<Uuid>
}

export interface ExpiryOptions {
  readonly owner: Owner
  readonly retentionMs: number
  /** Whether the store has no room for new points, so that those from before a restore get no more time. */
  readonly isStoreFull?: boolean
  /** Negative for a time that is certainly in the future. */
  ageMs(wallMs: number): number
}

/**
 * A point expires when its successor is older than the retention, so the state at any time within the retention can be restored, and the
 * newest point stays. A point that is dated in the future expires with its successor.
 *
 * The points of earlier owners stay until the first one of this owner is that old. A restore thus leaves time to choose
 * another point, whatever the date and the settings of the new cluster are.
 */
function expiredCount(points: readonly ListedPoint[], options: ExpiryOptions): number {
  let oldestKept = points[0]
  for (const point of points) {
    if (point.owner.counter < options.owner.counter && options.isStoreFull !== true) continue
    const ageMs = options.ageMs(point.takenMs)
    if (ageMs > options.retentionMs) oldestKept = point
    else if (ageMs >= 0) break
  }
  // Two takers can write the same sequence, and the next point may continue either.
  const isTwin = ({ owner, sequence }: ListedPoint): boolean =>
    sequence === oldestKept?.sequence && ownerName(owner) === ownerName(oldestKept.owner)
  return Math.max(0, points.findIndex(isTwin))
}

/** Removes the expired points, and then the objects that only they referred to. It writes nothing, so it frees a full store. */
export async function expirePoints(bucket: Bucket, options: ExpiryOptions): Promise<readonly References[]> {
  const { token, counter } = options.owner
  // The objects of an unrelated cluster may have been copied here.
  const isOurs = ({ owner }: { owner: Owner }): boolean => owner.token === token || owner.counter < counter
  const points = (await listPoints(bucket)).filter(isOurs)
  await mapConcurrently(points.splice(0, expiredCount(points, options)), ({ key }) => bucket.remove(key))
  const kept = new Map<string, References>()
  for (const [name, own] of Map.groupBy(points, ({ owner }) => ownerName(owner)))
    kept.set(name, await readReferences(bucket, own))
  const isGarbage = ({ owner, sequence, name }: ListedData): boolean => {
    const references = kept.get(ownerName(owner))
    if (references === undefined) return owner.counter < counter
    return sequence <= references.sequence && !references.names.has(name)
  }
  await removeData(bucket, DATA_PREFIX, isGarbage)
  return [...kept.values()]
}

export async function removeData(
  bucket: Bucket,
  prefix: string,
  isGarbage: (data: ListedData) => boolean,
): Promise<void> {
  for (const objects of toChunks((await bucket.list({ prefix })).objects, ITEMS_PER_STEP)) {
    const garbage = objects.flatMap((object) => parseData(object) ?? []).filter(isGarbage)
    await mapConcurrently(garbage, ({ key }) => bucket.remove(key))
    await bucket.sleep(0)
  }
}

/** One head for each owner whose points refer to the topic's remote tier. */
export function oldestHeads(kept: readonly References[], partition: { topicId: Uuid; partition: number }): TierHead[] {
  return kept
    .filter(({ tieredTopics }) => tieredTopics.has(partition.topicId))
    .map(({ heads }) => heads.get(partitionIdKey(partition)) ?? NO_TIER_HEAD)
}

/** Rejects if a point cannot be read: without evidence nothing is garbage. */
async function readReferences(bucket: Bucket, points: readonly ListedPoint[]): Promise<References> {
  const { owner, sequence } = points[0] as ListedPoint
  const names = new Set<string>()
  const heads = new Map<string, TierHead>()
  for (const oldest of points.filter((point) => point.sequence === sequence)) {
    const { header, catalog } = await loadPoint(bucket, oldest)
    if (header.base !== null) names.add(header.base.name)
    for (const logs of toChunks(catalog.logs, ITEMS_PER_STEP)) {
      for (const [key, { extents, head }] of logs) {
        for (const { pack } of extents) names.add(pack)
        if (head !== null && oldest === points[0]) heads.set(key, head)
      }
      await bucket.sleep(0)
    }
  }
  const newest = points.at(-1) as ListedPoint
  const { tieredTopics } = decodeHeader(await bucket.getInParts(newest), newest.key)
  const referred = Object.entries(tieredTopics).flatMap(([topicId, last]) => (last >= sequence ? [topicId] : []))
  return { owner, sequence, names, heads, tieredTopics: new Set(referred) }
}
