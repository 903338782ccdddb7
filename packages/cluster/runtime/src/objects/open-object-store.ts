import type { ObjectStore } from '@millrace/base'
import { BackedStore } from './backed-store.ts'
import { FileBackend } from './file-backend.ts'
import { S3Backend } from './s3-backend.ts'
import { parseFileUrl, s3Location } from './store-url.ts'

/**
 * Opens the store of an `s3://` or `file://` URL without contacting it. Throws a `MillraceError` CONFIG_INVALID for an
 * invalid URL.
 */
export function openObjectStore(text: string): ObjectStore {
  const url = text.trim()
  if (!url.startsWith('s3://')) return new BackedStore(url.replace(/\/+$/, ''), new FileBackend(parseFileUrl(url)))
  const location = s3Location(url, process.env)
  return new BackedStore(location.url, new S3Backend(location))
}
