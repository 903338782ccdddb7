import { IoError } from '@millrace/base'
import type { ByteRange, ObjectContent, ObjectPage, ObjectQuery } from '@millrace/base'
import type * as S3 from '@millrace/s3'
import { beyondEnd } from './backed-store.ts'
import type { ObjectBackend } from './backed-store.ts'
import type { S3Location } from './store-url.ts'

type Load = () => Promise<typeof S3>

/** Objects in an S3 bucket. The AWS SDK is large, so only this class loads it. */
export class S3Backend implements ObjectBackend {
  private readonly location: S3Location
  private readonly load: Load
  private library: typeof S3 | null = null
  private bucket: S3.S3Bucket | null = null

  constructor(location: S3Location, load: Load = () => import('@millrace/s3')) {
    this.location = location
    this.load = load
    // Load the SDK at startup, when blocking the event loop does the least harm. If loading fails, the first call
    // reports it.
    load().catch(() => undefined)
  }

  write(key: string, content: ObjectContent, abortSignal: AbortSignal): Promise<void> {
    return this.request(key, (bucket) => bucket.upload(key, content, { abortSignal }))
  }

  async read(key: string, range: ByteRange | null, abortSignal: AbortSignal): Promise<Uint8Array> {
    const path = `${this.location.url}/${key}`
    const bytes = await this.request(key, (bucket) => bucket.get(key, range, { abortSignal }))
    if (bytes === null) throw new IoError('ENOENT', path, 'the object does not exist')
    if (range !== null && bytes.length < range.bytes) throw beyondEnd(path, range)
    return bytes
  }

  list(query: ObjectQuery, abortSignal: AbortSignal): Promise<ObjectPage> {
    return this.request(query.prefix, (bucket) => bucket.list(query, { abortSignal }))
  }

  remove(key: string, abortSignal: AbortSignal): Promise<void> {
    return this.request(key, (bucket) => bucket.remove(key, { abortSignal }))
  }

  abortUploads(prefix: string, ageMs: number, abortSignal: AbortSignal): Promise<void> {
    return this.request(prefix, (bucket) => bucket.abortUploads(prefix, ageMs, { abortSignal }))
  }

  close(): void {
    this.bucket?.close()
  }

  private async request<T>(key: string, send: (bucket: S3.S3Bucket) => Promise<T>): Promise<T> {
    const { url, bucket, prefix, client } = this.location
    const s3 = (this.library ??= await this.load().catch((cause: unknown) => {
      const message = `the S3 client cannot be loaded: ${String(cause)}; if this persists, check the installation and restart the node`
      throw new IoError('EOTHER', url, message, cause)
    }))
    try {
      this.bucket ??= new s3.S3Bucket(s3.createClient({ ...client, ...s3.CALLER_DEADLINES }), bucket, prefix)
      return await send(this.bucket)
    } catch (error) {
      if (error instanceof IoError) throw error
      const reason = s3.describeError(error)
      const advice = ADVICE.find(([pattern]) => pattern.test(reason))?.[1]
      // Do not attach the SDK's error as the cause: it references the signed request, and causes are logged.
      throw new IoError(s3.toIoCode(error), `${url}/${key}`, advice === undefined ? reason : `${reason}; ${advice}`)
    }
  }
}

const ADVICE: readonly (readonly [reason: RegExp, advice: string])[] = [
  [/Region is missing|status 301|AuthorizationHeaderMalformed/, "give the bucket's region with ?region= or AWS_REGION"],
  [/NoSuchBucket/, 'create the bucket, or correct the URL'],
  [/status 413/, 'allow request bodies of at least 8 MiB'],
  [/QuotaExceeded|status 507/, 'add capacity, lower the retention of tiered topics, or delete records'],
  [/AccessDenied/, 'compare the permissions with the IAM policy in the tiered storage reference'],
  [/Could not load credentials/, 'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the machine a role'],
]
