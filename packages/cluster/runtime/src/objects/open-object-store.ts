import type { ObjectStore } from '@millrace/base'
import { BackedStore, type ObjectBackend } from './backed-store.ts'
import { FileBackend } from './file-backend.ts'
import { OverlayBackend } from './overlay-backend.ts'
import { S3Backend } from './s3-backend.ts'
import { parseFileUrl, s3Location } from './store-url.ts'

/**
 * Opens the store of an `s3://` or `file://` URL without contacting it. Throws a `MillraceError` CONFIG_INVALID for an
 * invalid URL. If the URL ends with `#overlay=` and a `file://` URL, all changes go to that directory instead.
 */
export function openObjectStore(text: string): ObjectStore {
  const [base = '', overlay] = text.trim().split('#overlay=')
  const { url, backend } = openBackend(base)
  return new BackedStore(
    url,
    overlay === undefined ? backend : new OverlayBackend(backend, new FileBackend(parseFileUrl(overlay))),
  )
}

function openBackend(url: string): { readonly url: string; readonly backend: ObjectBackend } {
  if (!url.startsWith('s3://')) return { url: url.replace(/\/+$/, ''), backend: new FileBackend(parseFileUrl(url)) }
  const location = s3Location(url, process.env)
  return { url: location.url, backend: new S3Backend(location) }
}
