// Applies random records to an image and to a simple copy-on-write model, and compares the two.
import { deepStrictEqual } from 'node:assert'
import { type Random, randomUuid, type Uuid } from '@millrace/base'
import { expect, inject, test, vi } from 'vitest'
import { SeededRandom } from '../../../runtime/src/random.ts'
import { encodeBatch, MetadataDecodeError } from '../../src/index.ts'
import type { MetadataRecord, PartitionCondition, PartitionImage, TopicImage } from '../../src/index.ts'
import { configRecord, partitionRecord } from '../../src/image/snapshot.ts'
import { SortedKeys } from '../../src/image/sorted-keys.ts'
import { ImageState } from '../../src/image/state.ts'
import { TopicMap } from '../../src/image/topic-map.ts'
import { changeRecord, largeImage, USUAL } from './large-image.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 3 * inject('depth') }, (_, at) => FIRST + at)
const BROKERS = [0, 1, 2, 3, 2 ** 31 - 1]
const CONDITIONS: Record<PartitionCondition, (partition: PartitionImage) => boolean> = {
  leaderless: ({ leader }) => leader === -1,
  displaced: ({ leader, replicas }) => leader !== -1 && leader !== replicas[0],
  reassigning: ({ addingReplicas, removingReplicas }) => addingReplicas.length > 0 || removingReplicas.length > 0,
  withElr: ({ elr }) => elr.length > 0,
}

type Model = readonly TopicImage[]

class Run {
  readonly image: ImageState
  model: Model
  private readonly random: Random

  constructor(random: Random, image = new ImageState(), model: Model = []) {
    this.random = random
    this.image = image
    this.model = model
  }

  /** Applies one entry, and checks the changes that the image reports. */
  step(): void {
    const before = new Map(changedPartitions(this.model).map((entry) => [nameOf(entry), entry]))
    const records = Array.from({ length: 1 + this.random.below(3) }, () => this.action()).flat()
    const changes = this.image.apply(this.image.index + 1, encodeBatch(records))
    const changed = changedPartitions(this.model).filter((entry) => before.get(nameOf(entry)) !== entry)
    const reported = changes.partitions.map(
      (entry) => this.image.partition(entry.topicId, entry.partition) as PartitionImage,
    )
    deepStrictEqual(reported.map(text).sort(), changed.map(text).sort())
  }

  private action(): MetadataRecord[] {
    const topic = this.model[this.random.below(this.model.length + 1)]
    const kind = this.random.below(12)
    if (topic === undefined) return this.create()
    if (kind === 0) return this.grow(topic)
    if (kind === 1)
      return [configRecord({ kind: 'topic', name: topic.name }, 'retention.ms', `${this.random.below(9)}`)]
    if (kind > 3) return this.change(topic)
    this.model = this.model.filter((other) => other !== topic)
    return [{ name: 'removeTopic', value: { topicId: topic.id } }]
  }

  private create(): MetadataRecord[] {
    const free = Array.from({ length: 99 }, (_, at) => `t.${at}`)
    const name = free.find((candidate) => !this.model.some((topic) => topic.name === candidate)) as string
    const topic = { id: randomUuid(this.random), name, partitions: [] }
    this.model = [...this.model, topic]
    return [{ name: 'topic', value: { topicId: topic.id, name } }, ...this.grow(topic)]
  }

  private grow(topic: TopicImage): MetadataRecord[] {
    const added = Array.from({ length: this.pick([1, 3, 64, 130]) }, (_, at): PartitionImage => {
      const topicPartition = { topicId: topic.id, topic: topic.name, partition: topic.partitions.length + at }
      return { ...topicPartition, leaderEpoch: 0, partitionEpoch: 0, ...this.state() }
    })
    this.replace(topic, [...topic.partitions, ...added])
    return added.map(partitionRecord)
  }

  private change(topic: TopicImage): MetadataRecord[] {
    const partitions = [...topic.partitions]
    const records = Array.from({ length: this.pick([1, 2, 40]) }, () => {
      const old = this.pick(partitions)
      const { leader, leaderRecovery, keptEpochs, staleLeaderEpoch, uncompared, rebuilding, ...optional } = this.state()
      const some: Partial<typeof optional> = Object.fromEntries(this.some(Object.entries(optional)))
      const change = { ...some, leader, keptEpochs, staleLeaderEpoch, uncompared, rebuilding }
      const epochs = { leaderEpoch: old.leaderEpoch + 1, partitionEpoch: old.partitionEpoch + 1 }
      partitions[old.partition] = { ...old, ...change, ...epochs, leaderRecovery }
      return changeRecord(old, { ...change, leaderRecovery: leaderRecovery === 'recovered' ? 0 : 1 })
    })
    this.replace(topic, partitions)
    return records
  }

  private state(): Omit<PartitionImage, 'topicId' | 'topic' | 'partition' | 'leaderEpoch' | 'partitionEpoch'> {
    const first = this.pick(BROKERS)
    const replicas = [first, ...this.some(BROKERS).filter((id) => id !== first)]
    const directories = replicas.map((): Uuid => `${'ABC'[this.random.below(3)]}${'A'.repeat(21)}`)
    const state = { replicas, directories, isr: this.some(replicas), leader: this.pick([-1, ...replicas]) }
    const epoch = (): number => this.random.below(3)
    if (this.random.below(2) === 0) return { ...USUAL, ...state, leaderRecovery: 'recovered' }
    return {
      ...state,
      elr: this.some(replicas),
      lastKnownElr: this.some(replicas),
      addingReplicas: this.some(replicas),
      removingReplicas: this.some(replicas),
      uncompared: this.some(replicas),
      rebuilding: this.some(replicas),
      leaderRecovery: this.pick(['recovered', 'recovering'] as const),
      lastNonIsrElectionEpoch: epoch(),
      lostFromEpoch: epoch(),
      lostToEpoch: epoch(),
      staleLeaderEpoch: epoch(),
      keptEpochs: this.some([1, 5]).map((from) => ({ from, to: from + 2 })),
    }
  }

  private replace(topic: TopicImage, partitions: readonly PartitionImage[]): void {
    this.model = this.model.map((other) => (other === topic ? { ...topic, partitions } : other))
  }

  private pick<T>(items: readonly T[]): T {
    return items[this.random.below(items.length)] as T
  }

  private some<T>(items: readonly T[]): T[] {
    return items.filter(() => this.random.below(2) === 0)
  }
}

function changedPartitions(topics: Iterable<TopicImage>): PartitionImage[] {
  return [...topics].flatMap(({ partitions }) => [...partitions])
}

function nameOf({ topicId, partition }: PartitionImage): string {
  return `${topicId}-${partition}`
}

const FIELDS = Object.keys({ ...USUAL, topicId: 0, topic: 0, partition: 0, leaderEpoch: 0, partitionEpoch: 0 })
FIELDS.push('replicas', 'directories', 'isr', 'leader', 'from', 'to')

/** Serializes a partition, because strings are much faster to compare than objects. */
function text(partition: PartitionImage): string {
  return JSON.stringify(partition, FIELDS)
}

function textsOf(topics: Iterable<TopicImage>): string[] {
  return changedPartitions(topics).map(text)
}

function expectImage(image: ImageState, model: Model): void {
  const all = changedPartitions(model)
  expect(textsOf(image.topics.values())).toEqual(textsOf(model))
  expect(image.partitionCount).toBe(all.length)
  for (const { id, name } of model) expect(image.topicByName(name)).toBe(image.topics.get(id))
  const expectSet = (
    set: Iterable<PartitionImage> & { size: number },
    holds: (one: PartitionImage) => boolean,
  ): void => {
    const due = all.filter(holds)
    expect([set.size, [...set].map(nameOf).join()]).toEqual([due.length, due.map(nameOf).join()])
  }
  for (const [condition, holds] of Object.entries(CONDITIONS))
    expectSet(image.partitionsByCondition(condition as PartitionCondition), holds)
  for (const id of BROKERS) {
    expectSet(image.partitionsOf(id), ({ replicas }) => replicas.includes(id))
    expectSet(image.displacedFrom(id), (entry) => CONDITIONS.displaced(entry) && entry.replicas[0] === id)
    expect(image.replicas.preferredOn(id)).toBe(all.filter(({ replicas }) => replicas[0] === id).length)
  }
}

test.each(SEEDS)('an image, its clones and the topics that it returned are independent (seed %i)', (seed) => {
  const random = new SeededRandom(`${seed}`)
  const runs = [new Run(random)]
  const held: { topics: Model; model: Model }[] = []
  for (let step = 1; step <= 60; step++) {
    const run = runs[random.below(runs.length)] as Run
    run.step()
    // Sharing memory between images in different states must not change either image.
    const everything = { partitions: changedPartitions(run.model) }
    for (const other of runs) other.image.share(run.image, everything)
    if (step % 15 === 0) runs.push(new Run(random, run.image.clone(), run.model))
    if (step % 10 === 0) held.push({ topics: [...run.image.topics.values()], model: run.model })
    if (step % 5 === 0) expectImage(run.image, run.model)
  }
  for (const { image, model } of runs) expectImage(image, model)
  for (const { topics, model } of held) expect(textsOf(topics)).toEqual(textsOf(model))
})

test.each(SEEDS)(
  'a snapshot in parts has the state from when it began, and loads however it is split (seed %i)',
  (seed) => {
    const random = new SeededRandom(`${seed}`)
    const [source, target] = [new Run(random), new Run(random)]
    for (let step = 0; step < 20; step++) for (const run of [source, target]) run.step()
    const { model } = source
    const whole = Buffer.from(source.image.snapshot())
    const parts: Uint8Array[] = []
    for (const part of source.image.snapshotParts(1 + Math.floor(source.image.partitionCount / 10))) {
      parts.push(part)
      source.step()
    }
    expect(Buffer.concat(parts).equals(whole)).toBe(true)

    const [loader, cutOff] = [target.image.loader(), target.image.loader()]
    for (let at = 0; at < whole.length;) {
      loader.push(whole.subarray(at, (at += random.below(random.below(2) === 0 ? 20 : 900))))
      if (random.below(3) > 0) loader.step(random.below(20))
    }
    cutOff.push(whole.subarray(0, random.below(whole.length)))
    expect(cutOff.step(Infinity)).toBe(false)
    expect(() => cutOff.finish(99)).toThrow(MetadataDecodeError)
    expectImage(target.image, target.model)
    loader.finish(99)
    expectImage(target.image, model)
    expect(whole.equals(target.image.snapshot())).toBe(true)
  },
)

test.each(SEEDS)(
  'an iterator that is kept while the image changes gives the next current partition (seed %i)',
  (seed) => {
    const run = new Run(new SeededRandom(`${seed}`))
    const created: Uuid[] = []
    const describeLocation = ({ topicId, partition }: PartitionImage): number =>
      created.indexOf(topicId) * 1e6 + partition
    const cursor = run.image.partitionsOf(1)[Symbol.iterator]()
    let last = -1
    for (let step = 0; step < 200; step++) {
      if (step % 5 === 0) run.step()
      for (const { id } of run.model) if (!created.includes(id)) created.push(id)
      const due = changedPartitions(run.model).find(
        (entry) => entry.replicas.includes(1) && describeLocation(entry) > last,
      )
      if (due === undefined) continue
      expect(cursor.next().value).toEqual(due)
      const [found] = run.image.partitionsOf(1).from(due.topicId, due.partition)
      expect(found).toEqual(due)
      last = describeLocation(due)
    }
    expect(last).toBeGreaterThan(-1)
  },
)

test.each(SEEDS)('sorted keys and their clones have the same members as sets (seed %i)', (seed) => {
  const random = new SeededRandom(`${seed}`)
  const pairs = [{ keys: new SortedKeys(), set: new Set<number>() }]
  for (let step = 1; step <= 12_000; step++) {
    const { keys, set } = pairs[random.below(pairs.length)] as (typeof pairs)[number]
    const key = random.below(2000)
    // The sets grow and shrink in turn, so that chunks are split and merged.
    if (random.below(10) < (step % 4000 < 2500 ? 9 : 2)) {
      keys.add(key)
      set.add(key)
    } else {
      const end = key + 1 + (random.below(150) === 0 ? random.below(400) : random.below(4))
      keys.deleteRange(key, end)
      for (let one = key; one < end; one++) set.delete(one)
    }
    if (step % 2300 === 0) pairs.push({ keys: keys.clone(), set: new Set(set) })
  }
  for (const { keys, set } of pairs) {
    const members: number[] = []
    for (let key = keys.next(0); key !== -1; key = keys.next(key + 1)) members.push(key)
    expect([keys.size, members]).toEqual([set.size, [...set].sort((a, b) => a - b)])
  }
})

test.each<[string, (image: ImageState, of: PartitionImage) => TopicImage | null | undefined]>([
  ['id', (image, { topicId }) => image.topics.get(topicId)],
  ['name', (image, { topic }) => image.topicByName(topic)],
  ['iteration', (image) => [...image.topics.values()][0]],
])('a topic gets a new version only at the first change after it was read by %s', (_, read) => {
  const image = largeImage({ partitions: 1, brokers: 3, partitionsPerTopic: 1 })
  const current = (): PartitionImage => [...image.partitionsOf(0)][0] as PartitionImage
  const held = read(image, current())
  using versions = vi.spyOn(TopicMap.prototype, 'put')
  for (let entry = 0; entry < 5; entry++) image.apply(image.index + 1, encodeBatch([changeRecord(current(), {})]))
  expect(versions).toHaveBeenCalledTimes(1)
  expect([held?.partitions[0]?.partitionEpoch, current().partitionEpoch]).toEqual([0, 5])
})
