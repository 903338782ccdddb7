import type { Uuid } from '@millrace/base'
import { ShardedMap } from './sharded-map.ts'
import type { StoredTopic } from './stored-topic.ts'

const SHARDS = 256
const SERIALS_PER_SHARD = 256

/**
 * The topics by id, in creation order, with indexes by name and serial number. Cloning the map does not visit the
 * topics.
 *
 * A topic is modified in place where possible. In a large cluster, most changes touch only one partition per topic, and
 * copying the topic would cost more than the change itself.
 *
 * A reader may keep the topic that it gets, so reading seals the topic, and the next change creates a new version. The
 * `peek` methods do not seal, so their result must not be kept.
 */
export class TopicMap implements ReadonlyMap<Uuid, StoredTopic> {
  private readonly byId: ShardedMap<Uuid, StoredTopic>
  private readonly byName: ShardedMap<string, StoredTopic>
  private readonly bySerial: ShardedMap<number, StoredTopic>
  /** Caches the last topic that was looked up, because a change usually follows a read of the same topic. */
  private last: StoredTopic | undefined

  constructor(from?: TopicMap) {
    this.byId = from?.byId.clone() ?? new ShardedMap(shardOfId)
    this.byName = from?.byName.clone() ?? new ShardedMap(shardOfName)
    this.bySerial = from?.bySerial.clone() ?? new ShardedMap((serial) => Math.floor(serial / SERIALS_PER_SHARD))
  }

  get size(): number {
    return this.byId.size
  }

  get(id: Uuid): StoredTopic | undefined {
    return this.peek(id)?.seal()
  }

  peek(id: Uuid): StoredTopic | undefined {
    return this.last?.id === id ? this.last : (this.last = this.byId.get(id))
  }

  has(id: Uuid): boolean {
    return this.peek(id) !== undefined
  }

  named(name: string): StoredTopic | undefined {
    return this.byName.get(name)?.seal()
  }

  peekSerial(serial: number): StoredTopic | undefined {
    return (this.last = this.bySerial.get(serial))
  }

  peekAll(): Iterable<StoredTopic> {
    return this.bySerial.values()
  }

  put(topic: StoredTopic): void {
    this.last = topic
    this.byId.set(topic.id, topic)
    this.byName.set(topic.name, topic)
    this.bySerial.set(topic.serial, topic)
  }

  remove({ id, name, serial }: StoredTopic): void {
    this.last = undefined
    this.byId.delete(id)
    this.byName.delete(name)
    this.bySerial.delete(serial)
  }

  *values(): MapIterator<StoredTopic> {
    for (const topic of this.peekAll()) yield topic.seal()
  }

  *keys(): MapIterator<Uuid> {
    for (const { id } of this.values()) yield id
  }

  *entries(): MapIterator<[Uuid, StoredTopic]> {
    for (const topic of this.values()) yield [topic.id, topic]
  }

  [Symbol.iterator](): MapIterator<[Uuid, StoredTopic]> {
    return this.entries()
  }

  forEach(visit: (topic: StoredTopic, id: Uuid, map: ReadonlyMap<Uuid, StoredTopic>) => void): void {
    for (const topic of this.values()) visit(topic, topic.id, this)
  }
}

/** Picks the shard for a topic id. Ids are random, so hashing two characters is enough. */
function shardOfId(id: Uuid): number {
  return (id.charCodeAt(1) * 31 + id.charCodeAt(2)) & (SHARDS - 1)
}

export function shardOfName(name: string): number {
  let hash = 0
  for (let at = 0; at < name.length; at++) hash = (hash * 31 + name.charCodeAt(at)) & (SHARDS - 1)
  return hash
}
