import { concatBytes, IoError, isUuid, type Uuid } from '@millrace/base'
import type { Erasure } from '@millrace/metadata'
import { FrameFormat, parseJson } from '../format/frames.ts'
import type { Bucket } from '../restore/bucket.ts'

const PREFIX = 'erasures/'
const FRAMES = new FrameFormat('erasure', ['erasure'] as const)

/** The erasures that a restore of an earlier point must apply. Each is one object, with hashes instead of keys. */
export class SavedErasures {
  readonly #bucket: Bucket

  constructor(bucket: Bucket) {
    this.#bucket = bucket
  }

  async list(): Promise<readonly Uuid[]> {
    const { objects } = await this.#bucket.list({ prefix: PREFIX })
    return objects.map(({ key }) => key.slice(PREFIX.length)).filter(isUuid)
  }

  /** Rejects with EIO if the object is damaged. */
  async get(id: Uuid): Promise<Erasure> {
    const key = PREFIX + id
    const [frame] = [...FRAMES.decode(await this.#bucket.get(key), key)]
    if (frame === undefined) throw new IoError('EIO', key, 'the object is empty')
    return parseJson(frame[1]) as Erasure
  }

  put(id: Uuid, erasure: Erasure): Promise<void> {
    return this.#bucket.put(PREFIX + id, concatBytes([...FRAMES.encode([['erasure', JSON.stringify(erasure)]])]))
  }

  remove(id: Uuid): Promise<void> {
    return this.#bucket.remove(PREFIX + id)
  }
}
