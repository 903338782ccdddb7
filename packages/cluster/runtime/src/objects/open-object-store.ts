import { fileURLToPath } from 'node:url'
import { MillraceError } from '@millrace/base'
import type { ObjectStore } from '@millrace/base'
import { BackedStore } from './backed-store.ts'
import { FileBackend } from './file-backend.ts'

/** Opens the store of a URL without contacting it. Throws a `MillraceError` CONFIG_INVALID for an invalid URL. */
export function openObjectStore(url: string): ObjectStore {
  if (!url.startsWith('file:///')) throw new MillraceError('CONFIG_INVALID', 'The URL must begin with file:///.')
  return new BackedStore(url, new FileBackend(fileURLToPath(url)))
}
