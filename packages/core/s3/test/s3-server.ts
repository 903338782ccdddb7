import { createHash, randomUUID } from 'node:crypto'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

// Keep the SDK from finding the machine's real credentials or settings.
Object.assign(process.env, {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
})

export interface StoredObject {
  readonly body: Buffer
  readonly etag: string
  readonly modified: Date
  /** The object's `x-amz-meta-…` headers. */
  readonly metadata: Readonly<Record<string, string>>
  tags?: string
  /** Whether the object must be restored before it can be read, as in the GLACIER storage class. */
  isArchived?: boolean
}

interface Upload {
  readonly key: string
  /** The checksum algorithm of the upload's parts, if any. */
  readonly checksum: string | undefined
  readonly metadata: StoredObject['metadata']
  readonly began?: Date
  readonly parts: Map<number, Buffer>
}

interface Answer {
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | Buffer
}

const MIN_PART_BYTES = 5 << 20

/** An in-memory server for the subset of S3 that Millrace uses. It has one bucket, named `test`. */
export class S3Server implements AsyncDisposable {
  readonly objects = new Map<string, StoredObject>()
  readonly uploads = new Map<string, Upload>()
  /** The access keys seen in requests. */
  readonly accessKeys = new Set<string>()
  /** Called before each request. If it returns a status, the server responds with that status. */
  intercept: (method: string, url: URL) => number | null = () => null
  /** Called before each GET response. If it returns a number, the connection is closed after that many body bytes. */
  cut: (url: URL) => number | null = () => null
  /** Called after a request has taken effect. It may return a function that writes a different response. */
  replace: (request: IncomingMessage) => ((response: ServerResponse) => void) | null = () => null
  private readonly server: Server

  private constructor() {
    this.server = createServer((request, response) => {
      void this.answer(request).then(
        ({ status = 200, headers = {}, body = '' }) => {
          const respond = this.replace(request)
          if (respond !== null) return respond(response)
          response.writeHead(status, { 'content-length': String(Buffer.byteLength(body)), ...headers })
          const cut = request.method === 'GET' ? this.cut(new URL(request.url ?? '', 'http://localhost')) : null
          if (cut === null) response.end(request.method === 'HEAD' ? undefined : body)
          else response.write(Buffer.from(body).subarray(0, cut), () => response.destroy())
        },
        () => response.destroy(),
      )
    })
  }

  static async start(): Promise<S3Server> {
    const one = new S3Server()
    await new Promise<void>((resolve) => one.server.listen(0, '127.0.0.1', resolve))
    return one
  }

  /** The settings of a connector for this server. */
  get config(): Readonly<Record<string, string>> {
    return {
      's3.bucket.name': 'test',
      's3.region': 'us-east-1',
      'store.url': `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`,
      'aws.access.key.id': 'test',
      'aws.secret.access.key': 'testtest',
    }
  }

  get keys(): readonly string[] {
    return [...this.objects.keys()].toSorted()
  }

  text(key: string): string {
    return this.objects.get(key)?.body.toString() ?? ''
  }

  put(key: string, body: string | Buffer, metadata: StoredObject['metadata'] = {}): void {
    const bytes = Buffer.from(body)
    this.objects.set(key, {
      body: bytes,
      etag: `"${createHash('md5').update(bytes).digest('hex')}"`,
      modified: new Date(),
      metadata,
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.server.closeAllConnections()
    await new Promise((resolve) => this.server.close(resolve))
  }

  private async answer(request: IncomingMessage): Promise<Answer> {
    const url = new URL(request.url ?? '', 'http://localhost')
    const chunks: Buffer[] = []
    for await (const chunk of request) chunks.push(chunk as Buffer)
    this.accessKeys.add(/Credential=([^/]+)/.exec(request.headers.authorization ?? '')?.[1] ?? '')
    const status = this.intercept(request.method ?? '', url)
    if (status !== null) return failure(status, 'Injected')
    const [, bucket, ...path] = decodeURIComponent(url.pathname).split('/')
    if (bucket !== 'test') return failure(404, 'NoSuchBucket')
    const [key, body] = [path.join('/'), Buffer.concat(chunks)]
    if (key === '') return url.searchParams.has('uploads') ? this.listUploads(url) : this.list(url)
    const upload = url.searchParams.get('uploadId')
    if (upload !== null || url.searchParams.has('uploads')) return this.multipart(request, { key, url, body })
    if (url.searchParams.has('tagging')) return this.tag(key, body.toString())
    if (request.method === 'PUT') this.put(key, body, metadataIn(request))
    if (request.method === 'PUT') return { headers: { etag: this.objects.get(key)?.etag ?? '' } }
    if (request.method === 'DELETE') this.objects.delete(key)
    if (request.method === 'DELETE') return { status: 204 }
    const object = this.objects.get(key)
    if (object?.isArchived === true && request.method === 'GET') return failure(403, 'InvalidObjectState')
    return object === undefined ? failure(404, 'NoSuchKey') : read(request, object)
  }

  private multipart(request: IncomingMessage, { key, url, body }: { key: string; url: URL; body: Buffer }): Answer {
    const { method } = request
    const id = url.searchParams.get('uploadId') ?? randomUUID()
    const checksum = request.headers['x-amz-checksum-algorithm']?.toString()
    if (url.searchParams.has('uploads'))
      this.uploads.set(id, { key, parts: new Map(), metadata: metadataIn(request), checksum, began: new Date() })
    const upload = this.uploads.get(id)
    if (upload === undefined) return failure(404, 'NoSuchUpload')
    if (url.searchParams.has('uploads'))
      return { body: `<InitiateMultipartUploadResult><UploadId>${id}</UploadId></InitiateMultipartUploadResult>` }
    if (method === 'PUT') upload.parts.set(Number(url.searchParams.get('partNumber')), body)
    if (method === 'PUT') return { headers: { etag: '"part"' } }
    if (method === 'POST') {
      const parts = [...upload.parts].toSorted(([one], [other]) => one - other).map(([, part]) => part)
      if (parts.slice(0, -1).some(({ length }) => length < MIN_PART_BYTES)) return failure(400, 'EntityTooSmall')
      // Require equal part sizes, as Cloudflare R2 does. Other services are more lenient.
      const [{ length } = { length: 0 }] = parts
      if (parts.some((part, at) => part.length > length || (part.length < length && at < parts.length - 1)))
        return failure(400, 'InvalidPart')
      this.put(key, Buffer.concat(parts), upload.metadata)
    }
    this.uploads.delete(id)
    return method === 'POST'
      ? { body: '<CompleteMultipartUploadResult><ETag>"all"</ETag></CompleteMultipartUploadResult>' }
      : { status: 204 }
  }

  private tag(key: string, xml: string): Answer {
    const object = this.objects.get(key)
    if (object !== undefined) object.tags = Array.from(xml.matchAll(/<(?:Key|Value)>([^<]*)/g), ([, one]) => one).join()
    return {}
  }

  private listUploads(url: URL): Answer {
    const prefix = url.searchParams.get('prefix') ?? ''
    const found = [...this.uploads].filter(([, { key }]) => key.startsWith(prefix))
    const entries = found.map(
      ([id, { key, began = new Date() }]) =>
        `<Upload><Initiated>${began.toISOString()}</Initiated><Key>${key}</Key><UploadId>${id}</UploadId></Upload>`,
    )
    return { body: `<ListMultipartUploadsResult>${entries.join('')}</ListMultipartUploadsResult>` }
  }

  /** Lists two objects per page, so that every test exercises pagination. */
  private list(url: URL): Answer {
    const { searchParams: query } = url
    const after = query.get('continuation-token') ?? query.get('start-after') ?? ''
    const prefix = query.get('prefix') ?? ''
    const commonPrefix = (key: string): string =>
      query.has('delimiter') ? key.slice(0, key.indexOf('/', prefix.length) + 1) : ''
    const names = this.keys.filter((key) => key.startsWith(prefix)).map((key) => commonPrefix(key) || key)
    const keys = [...new Set(names)].filter((key) => key > after)
    const entries = keys.slice(0, 2).map((key) => {
      if (commonPrefix(key) !== '') return `<CommonPrefixes><Prefix>${key}</Prefix></CommonPrefixes>`
      const { etag, body, modified } = this.objects.get(key) as StoredObject
      return `<Contents><Key>${key}</Key><ETag>${etag}</ETag><Size>${body.length}</Size><LastModified>${modified.toISOString()}</LastModified></Contents>`
    })
    const more = keys.length > 2 ? `<NextContinuationToken>${keys[1]}</NextContinuationToken>` : ''
    return {
      body: `<ListBucketResult><IsTruncated>${keys.length > 2}</IsTruncated>${more}${entries.join('')}</ListBucketResult>`,
    }
  }
}

function metadataIn({ headers }: IncomingMessage): StoredObject['metadata'] {
  const own = Object.entries(headers).filter(([name]) => name.startsWith('x-amz-meta-'))
  return Object.fromEntries(own.map(([name, value]) => [name, String(value)]))
}

function read({ headers }: IncomingMessage, { body, etag, modified, metadata }: StoredObject): Answer {
  const expected = headers['if-match']
  if (expected !== undefined && expected !== etag) return failure(412, 'PreconditionFailed')
  const own = { ...metadata, etag, 'last-modified': modified.toUTCString() }
  const [, from, to = ''] = /^bytes=(\d+)-(\d*)$/.exec(headers.range ?? '') ?? []
  // S3 ignores a malformed range.
  if (from === undefined || (to !== '' && Number(to) < Number(from))) return { headers: own, body }
  if (Number(from) >= body.length) return failure(416, 'InvalidRange')
  const part = body.subarray(Number(from), to === '' ? undefined : Number(to) + 1)
  const range = `bytes ${from}-${Number(from) + part.length - 1}/${body.length}`
  return { status: 206, headers: { ...own, 'content-range': range }, body: part }
}

function failure(status: number, code: string): Answer {
  return { status, body: `<Error><Code>${code}</Code><Message>${code}</Message></Error>` }
}
