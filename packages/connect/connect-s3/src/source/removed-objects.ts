import type { SourceContext, SourceRemoval } from '@millrace/connect'
import type { SourceConfig } from './source-config.ts'
import { keyPrefix, isInShard, type Shard } from './object-list.ts'

/**
 * Finds the stored offsets of objects that have been deleted from the bucket, for example by a lifecycle rule, so that
 * those offsets are not kept forever.
 */
export class RemovedObjects {
  private readonly context: SourceContext<SourceConfig>
  private readonly isOwn: (key: string) => boolean
  /** The keys of the objects that the last scan did not find. */
  private missing: ReadonlySet<string> = new Set()

  constructor(context: SourceContext<SourceConfig>, share: Shard) {
    const directory = keyPrefix(context.config)
    const isShared = isInShard(context.config, share)
    this.context = context
    this.isOwn = (key) => key.startsWith(directory) && isShared(key)
  }

  /**
   * Returns offset removals for the objects that were missing in two consecutive scans. One scan is not enough, because
   * an object that was only briefly missing would lose its offset and be read again.
   */
  async after(search: ReadonlySet<string>): Promise<readonly SourceRemoval[]> {
    const { 's3.bucket.name': bucket } = this.context.config
    const missing = new Set<string>()
    const removals: SourceRemoval[] = []
    for (const { sourcePartition } of await this.context.offsets()) {
      const key = String(sourcePartition['key'])
      if (sourcePartition['bucket'] !== bucket || search.has(key) || !this.isOwn(key)) continue
      if (this.missing.has(key)) removals.push({ sourcePartition, sourceOffset: null })
      else missing.add(key)
    }
    this.missing = missing
    return removals
  }
}
