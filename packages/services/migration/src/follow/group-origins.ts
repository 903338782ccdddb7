import { type Client, findAuthorizationError } from '@millrace/client'
import { OriginStore } from './origin-store.ts'

/** A group that reads a mirror topic, with the current IDs of the mirror and of its source. */
export interface MirrorReader {
  readonly group: string
  readonly topic: string
  readonly topicId: string
  readonly sourceId: string
  /** Whether the group has had members in this cluster. */
  readonly hasRun: boolean
  /** Whether the group has offsets in the topic that were not copied. */
  readonly hasOwnOffsets: boolean
}

interface Entry extends Pick<MirrorReader, 'topicId' | 'sourceId'> {
  readonly hasMoved: boolean
}

/**
 * Records into which mirror topic each group's offsets were copied. Deleting a mirror topic deletes the offsets that
 * groups have committed in it, and the source's older ones then take their place.
 */
export class GroupOrigins {
  private readonly store: OriginStore<Entry> | null

  private constructor(store: OriginStore<Entry> | null) {
    this.store = store
  }

  static async read(target: Client): Promise<GroupOrigins> {
    return new GroupOrigins(await OriginStore.read<Entry>(target, 'group').catch(nullIfDenied))
  }

  /** Whether the group may have lost offsets of its own with an earlier mirror topic, and has not committed since. */
  isRewound(reader: MirrorReader): boolean {
    const entry = this.store?.entries.get(entryName(reader))
    if (entry?.sourceId !== reader.sourceId || entry.topicId === reader.topicId || reader.hasOwnOffsets) return false
    return entry.hasMoved || reader.hasRun
  }

  async write(readers: readonly MirrorReader[]): Promise<void> {
    const entries = readers.map((reader): [string, Entry] => {
      const { topicId, sourceId, hasOwnOffsets } = reader
      const earlier = this.isRewound(reader) ? this.store?.entries.get(entryName(reader)) : undefined
      return [
        entryName(reader),
        earlier ? { ...earlier, hasMoved: true } : { topicId, sourceId, hasMoved: hasOwnOffsets },
      ]
    })
    await this.store?.write(new Map(entries)).catch(nullIfDenied)
  }
}

function entryName({ group, topic }: MirrorReader): string {
  return `${topic} ${group}`
}

/** The user of a command needs no access to the topic, because the brokers write the same entries. */
function nullIfDenied(error: unknown): null {
  if (findAuthorizationError(error) === null) throw error
  return null
}
