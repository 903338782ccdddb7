import { Draw, IoError, ZERO_UUID } from '@millrace/base'
import { NO_TIER_HEAD } from '@millrace/metadata'
import { MemoryObjectStore, SeededRandom } from '@millrace/runtime'
import { testWorld } from '@millrace/sim-world'
import { expect, test, vi } from 'vitest'
import {
  adopt,
  Bucket,
  encodeManifest,
  encodePage,
  manifestExtent,
  type KnownPartition,
  newObjectName,
  type ObjectKind,
  objectKey,
  parseObjectName,
  type RemoteSegment,
} from '../../src/index.ts'

const PARTITION = { topic: 'orders', topicId: ZERO_UUID, partition: 0 }
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 150 * Number(process.env['MILLRACE_DEPTH'] ?? 1) }, (_, at) => FIRST + at)

/**
 * A model of a partition's successive leaders and its head. Uploads can fail at any step, and replaced manifests may be
 * left behind.
 */
class History {
  readonly store = new MemoryObjectStore()
  readonly bucket = new Bucket(this.store, testWorld())
  readonly draw: Draw
  /** The segments of every manifest that was written. */
  readonly listed = new Map<string | null, readonly RemoteSegment[]>()
  head = NO_TIER_HEAD
  leaderEpoch = 0
  snapshot: KnownPartition = { ...PARTITION, leaderEpoch: 0, head: null }
  private readonly random: SeededRandom

  constructor(seed: number) {
    this.random = new SeededRandom(`adoption ${seed}`)
    this.draw = new Draw(this.random)
    for (let left = this.draw.between(3, 25); left > 0; left--)
      this[this.draw.weighted({ upload: 12, elect: 2, expire: 2, save: 2, deleteRecords: 1, switchOffAndOn: 1 })]()
  }

  get segments(): readonly RemoteSegment[] {
    return this.listed.get(this.head.manifest) ?? []
  }

  upload(): void {
    const baseOffset = Math.max(this.head.endOffset, this.head.startOffset)
    const endOffset = baseOffset + this.draw.between(1, 9)
    const name = this.put('segment', new Uint8Array(3))
    const segment = {
      name,
      baseOffset,
      endOffset,
      bytes: 2,
      indexBytes: 1,
      maxTimestamp: 1,
      lastEpoch: 0,
      uploadedMs: 1,
    }
    if (this.draw.chance(85)) this.publish([...this.segments, segment], endOffset)
  }

  elect(): void {
    this.leaderEpoch++
  }

  expire(): void {
    const [oldest, ...rest] = this.segments
    if (oldest === undefined) return
    this.head = { ...this.head, startOffset: Math.max(this.head.startOffset, oldest.endOffset) }
    if (this.publish(rest, this.head.endOffset)) this.remove(oldest.name)
  }

  deleteRecords(): void {
    this.head = { ...this.head, startOffset: this.head.startOffset + 3 }
  }

  /** Disables and re-enables tiered storage, leaving the old objects in the bucket. */
  switchOffAndOn(): void {
    this.head = { ...NO_TIER_HEAD, version: this.head.version + 1, startOffset: this.head.startOffset }
    this.listed.clear()
    this.save()
  }

  save(): void {
    this.snapshot = { ...PARTITION, leaderEpoch: this.leaderEpoch, head: this.head }
  }

  remove(name: string): void {
    this.store.objects.delete(objectKey(PARTITION, name))
  }

  private publish(segments: readonly RemoteSegment[], endOffset: number): boolean {
    const { head, leaderEpoch } = this
    const next = { version: head.version + 1, startOffset: head.startOffset }
    const paged = segments.length > 3 ? segments.slice(0, 3) : []
    const pages = paged.slice(-1).map((last) => ({
      ...last,
      name: this.put('page', encodePage(paged)),
      baseOffset: paged[0]?.baseOffset ?? 0,
      segments: paged.length,
    }))
    const manifest = {
      ...PARTITION,
      ...next,
      leaderEpoch,
      endOffset,
      lastEpoch: 0,
      pages,
      segments: segments.slice(paged.length),
    }
    const name = this.put('manifest', encodeManifest(manifest))
    this.listed.set(name, segments)
    if (this.draw.chance(25)) return false
    this.head = { ...manifestExtent(manifest, name), ...next }
    if (head.manifest !== null && this.draw.chance(80)) this.remove(head.manifest)
    return true
  }

  private put(kind: ObjectKind, bytes: Uint8Array): string {
    const name = newObjectName(kind, { leaderEpoch: this.leaderEpoch, version: this.head.version + 1 }, this.random)
    this.store.objects.set(objectKey(PARTITION, name), bytes)
    return name
  }
}

test.each(SEEDS)('everything committed is adopted, or after damage is at least kept (seed %i)', async (seed) => {
  const history = new History(seed)
  const { bucket, store, snapshot, draw, listed } = history
  const reads = vi.spyOn(store, 'get')
  const intact = await adopt(bucket, snapshot)
  const head = intact.head ?? NO_TIER_HEAD
  expect(intact.damage).toEqual([])
  expect(head.endOffset).toBeGreaterThanOrEqual(history.head.endOffset)
  expect(head.version).toBeGreaterThanOrEqual(history.head.version)
  expect(head.startOffset).toBeGreaterThanOrEqual(snapshot.head?.startOffset ?? 0)
  expect(head.startOffset).toBeLessThanOrEqual(history.head.startOffset)
  expect([null, ...listed.keys()]).toContain(head.manifest)
  expect(reads.mock.calls.filter(([key]) => key.endsWith('.seg'))).toEqual([])

  const needed = history.segments
    .filter(({ endOffset }) => endOffset > history.head.startOffset)
    .map(({ name }) => name)
  if (history.head.manifest === null) return
  const victim = draw.pick([history.head.manifest, draw.pick([history.head.manifest, ...needed])])
  if (draw.chance(50)) history.remove(victim)
  else store.objects.set(objectKey(PARTITION, victim), new Uint8Array(1))
  const { head: rest, damage, unlisted } = await adopt(bucket, snapshot)
  const adopted = (listed.get(rest?.manifest ?? null) ?? []).map(({ name }) => name)
  const isHeld = (name: string) => unlisted.segments > 0 && (parseObjectName(name)?.version ?? 0) > unlisted.version
  const isShorter = (rest?.endOffset ?? 0) < history.head.endOffset && needed.length > 0
  expect(isShorter ? needed.filter((name) => name !== victim && !adopted.includes(name) && !isHeld(name)) : []).toEqual(
    [],
  )
  expect(damage.length + unlisted.segments).toBeGreaterThanOrEqual(Number(isShorter || adopted.includes(victim)))
})

test('a manifest that a running leader replaces after the listing is not missing', async () => {
  const history = new History(0)
  const { bucket } = history
  while (history.head.manifest === null) history.upload()
  history.save()
  vi.spyOn(bucket, 'get').mockImplementationOnce((key) => {
    const { version } = history.head
    while (history.head.version === version) history.upload()
    history.store.objects.delete(key)
    return bucket.get(key)
  })
  const { head, damage } = await adopt(bucket, history.snapshot)
  expect(damage).toEqual([])
  expect(head?.endOffset).toBeGreaterThanOrEqual(history.head.endOffset)
})

test('manifests that cannot follow the snapshot are not adopted, but the loss is reported and their segments are kept', async () => {
  const history = new History(0)
  while (history.head.manifest === null) history.upload()
  const { head: outdated } = history
  while (history.head.version < outdated.version + 3) history.upload()
  history.remove(outdated.manifest ?? '')
  const known = { ...PARTITION, head: outdated, leaderEpoch: history.leaderEpoch + 1 }
  const { damage, unlisted } = await adopt(history.bucket, known)
  expect(damage).toEqual([expect.stringContaining('is missing')])
  expect(unlisted.segments).toBeGreaterThan(0)
})

test('a manifest that cannot be read now is not skipped', async () => {
  const history = new History(0)
  while (history.head.manifest === null) history.upload()
  vi.spyOn(history.bucket, 'get').mockRejectedValue(new IoError('EACCES', 'key', 'denied'))
  await expect(adopt(history.bucket, history.snapshot)).rejects.toThrow('denied')
})

test('a manifest that a restore has extended is adopted in place of the one that the snapshot knows', async () => {
  const history = SEEDS.slice(0, 10)
    .map((seed) => new History(seed))
    .find(({ segments }) => segments.length > 0) as History
  const { bucket, store, head, leaderEpoch } = history
  const known = { ...PARTITION, leaderEpoch: leaderEpoch + 1, head }
  const old = head.manifest as string
  const replacement = old.replace(/\w{16}\.json$/, `${'0'.repeat(16)}.json`)
  await bucket.put(objectKey(PARTITION, replacement), await bucket.get(objectKey(PARTITION, old)))
  expect(await adopt(bucket, known)).toMatchObject({ head: { manifest: old } })
  store.objects.delete(objectKey(PARTITION, old))
  expect(await adopt(bucket, known)).toMatchObject({ head: { manifest: replacement }, damage: [] })
})
