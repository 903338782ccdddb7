import { IoError } from '@millrace/base'
import type { TierHead } from '@millrace/metadata'
import { objectKey } from '../format/keys.ts'
import type { Manifest, ManifestPage, RemoteSegment, TieredPartition } from '../format/types.ts'
import { perform, type Task } from './task.ts'

/** The objects that a manifest lists. */
export type Listed = Pick<Manifest, 'startOffset' | 'pages' | 'segments'>

const NOTHING: Listed = { startOffset: 0, pages: [], segments: [] }

/** Reads a head's manifest. A missing or corrupt manifest is an error, unless all its records have been deleted. */
export function* committedManifest(partition: TieredPartition, head: TierHead): Task<Listed> {
  const name = head.manifest
  if (name === null) return NOTHING
  try {
    const manifest = yield* perform({ kind: 'readManifest', partition, name })
    if (manifest.endOffset === head.endOffset) return manifest
    throw new IoError(
      'EIO',
      objectKey(partition, name),
      `it ends at offset ${manifest.endOffset}, not ${head.endOffset}`,
    )
  } catch (error) {
    if (!isLost(error)) throw error
    if (head.startOffset >= head.endOffset) return NOTHING
    throw withFix(error, 'manifest', head.endOffset)
  }
}

/** Reads a page of a committed manifest. */
export function* committedPage(partition: TieredPartition, page: ManifestPage): Task<readonly RemoteSegment[]> {
  try {
    return yield* perform({ kind: 'readPage', partition, name: page.name })
  } catch (error) {
    throw isLost(error) ? withFix(error, 'manifest page', page.endOffset) : error
  }
}

function withFix(error: IoError, object: string, endOffset: number): IoError {
  const fix = `put it back from a backup, or give up the remote records by deleting those below offset ${endOffset}`
  return new IoError(error.code, error.path, `the ${object} is missing or corrupt (${error.message}); ${fix}`)
}

/** Whether a read has failed because the object is missing or corrupt. */
export function isLost(error: unknown): error is IoError {
  return error instanceof IoError && (error.code === 'ENOENT' || error.code === 'EIO')
}
