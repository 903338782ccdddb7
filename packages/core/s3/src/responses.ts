// Validates S3 responses, inside the SDK's retry loop. The SDK treats any 2xx status as success, so it would mistake a
// proxy's page for a stored object, or an empty body for an empty bucket. These checks require the headers and fields
// that S3 sends for each operation.
import type {
  GetObjectRequest,
  ListMultipartUploadsOutput,
  ListMultipartUploadsRequest,
  ListObjectsV2Output,
  ListObjectsV2Request,
  S3Client,
} from '@aws-sdk/client-s3'
import { invalidResponse } from './errors.ts'

interface Response {
  readonly statusCode: number
  readonly headers: Readonly<Record<string, string>>
  /** The response body. With the SDK's `fetch` handler, a missing body is a Blob. */
  body: ((AsyncIterable<Uint8Array> | Uint8Array | Blob) & { destroy?(): void }) | null
}

/** The checks for one operation. Each function returns a description of the problem, or null. */
interface ResponseChecks {
  /**
   * The expected root element of the XML response. If this is unset, the response body must be empty, except for
   * GetObject.
   */
  readonly root?: string
  head?(response: Response, input: object): string | null
  output?(output: object, input: object): string | null
}

/** The size limit for an XML response, far above that of a listing page. */
const MAX_BODY_BYTES = 16 * 2 ** 20

const RESPONSE_CHECKS: Readonly<Record<string, ResponseChecks>> = {
  GetObject: {
    head: (response, input: GetObjectRequest) => objectProblem(response, input) ?? rangeProblem(response, input),
  },
  HeadObject: { head: objectProblem },
  PutObject: { output: requireAnyField('ETag') },
  PutObjectTagging: {},
  DeleteObject: { head: deletionProblem },
  ListObjectsV2: { root: 'ListBucket(?:V2)?Result', output: listingProblem },
  CreateMultipartUpload: { root: '\\w+MultipartUploadRes\\w+', output: requireAnyField('UploadId') },
  UploadPart: { output: requireAnyField('ETag') },
  // Accept `Key` as well, because some versions of Ceph leave the ETag empty.
  CompleteMultipartUpload: { root: 'CompleteMultipartUploadRes\\w+', output: requireAnyField('ETag', 'Key') },
  AbortMultipartUpload: { head: deletionProblem },
  ListMultipartUploads: { root: 'ListMultipartUploadsResult', output: uploadsProblem },
}

/** Makes the client check each response before and after the SDK parses it. */
export function checkResponses({ middlewareStack }: S3Client): void {
  middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        const result = await next(args)
        await checkRaw(operationName(commandName), result.response as Response, args.input)
        return result
      },
    { step: 'deserialize', priority: 'low' },
  )
  middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        const result = await next(args)
        const operation = operationName(commandName)
        const problem = RESPONSE_CHECKS[operation]?.output?.(result.output ?? {}, args.input)
        if (problem) throw invalidResponse(operation, problem)
        return result
      },
    { step: 'deserialize', priority: 'high' },
  )
}

function operationName(commandName = ''): string {
  return commandName.replace(/Command$/, '')
}

async function checkRaw(operation: string, response: Response, input: object): Promise<void> {
  const checks = response.statusCode < 300 ? RESPONSE_CHECKS[operation] : undefined
  const problem = checks?.head?.(response, input)
  if (problem) {
    // Destroy the unread body to release its socket.
    response.body?.destroy?.()
    throw invalidResponse(operation, problem)
  }
  if (operation === 'GetObject' && checks !== undefined) return
  const text = (await collect(operation, response)).toString().trim()
  const isErrorPage = response.statusCode >= 300 && text !== '' && !text.includes('<Code>')
  response.body = Buffer.from(isErrorPage ? errorDocument(operation) : text)
  if (checks === undefined) return
  // S3 can put an error in the body after sending a success status. Treat that as a 503.
  if (text.endsWith('</Error>')) Object.assign(response, { statusCode: 503 })
  else if (checks.root === undefined ? text !== '' : !new RegExp(`</${checks.root}>$`).test(text))
    throw invalidResponse(operation, 'is incomplete or does not come from S3')
}

/**
 * Returns an S3 error document to use in place of a proxy's error page. The SDK cannot parse such a page, and would
 * only report a syntax error.
 */
function errorDocument(operation: string): string {
  const { name, message } = invalidResponse(operation, 'does not come from S3')
  return `<Error><Code>${name}</Code><Message>${message}</Message></Error>`
}

async function collect(operation: string, { body }: Response): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  const content = body instanceof Blob ? body.stream() : body
  for await (const chunk of content instanceof Uint8Array ? [content] : (content ?? [])) {
    bytes += chunk.length
    if (bytes > MAX_BODY_BYTES) throw invalidResponse(operation, `has more than ${MAX_BODY_BYTES} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

/** Returns a check that the output has at least one of these fields. */
function requireAnyField(...fields: readonly string[]): (output: object) => string | null {
  return (output) => (fields.some((field) => Reflect.get(output, field)) ? null : `has no ${fields.join(' or ')}`)
}

function deletionProblem({ statusCode, headers }: Response): string | null {
  return statusCode === 204 || 'x-amz-request-id' in headers ? null : 'does not come from S3'
}

function objectProblem({ headers }: Response, { IfMatch }: GetObjectRequest): string | null {
  const { etag, 'content-type': type = '' } = headers
  if ('x-amz-request-id' in headers || (etag && etag === IfMatch)) return null
  // An ETag alone does not prove that this is S3, since web servers also send one for static pages.
  if (type.startsWith('text/html')) return 'is a web page'
  // An empty `IfMatch` means that the object was listed without an ETag, so the response needs no ETag either. S3
  // gateways omit the ETag for files that other programs wrote.
  return etag || IfMatch === '' ? null : 'has no ETag'
}

function rangeProblem({ statusCode, headers }: Response, { Range = 'bytes=0-' }: GetObjectRequest): string | null {
  const { 'content-length': length, 'content-range': range = '', 'transfer-encoding': encoding } = headers
  if (length === undefined && encoding === undefined) return 'has no length'
  const [from, to] = Range.slice('bytes='.length).split('-')
  const last = to ? Number(to) : Infinity
  const size = Number(range.split('/')[1]) || Infinity
  const isExact =
    statusCode === 206
      ? range.startsWith(`bytes ${from}-${Math.min(last, size - 1)}/`)
      : statusCode === 200 && from === '0' && Number(length ?? Infinity) <= last + 1
  return isExact ? null : `does not have the requested range ${Range}`
}

function listingProblem(
  page: ListObjectsV2Output,
  { Prefix = '', ContinuationToken }: ListObjectsV2Request,
): string | null {
  const { IsTruncated, NextContinuationToken: next, Contents = [], CommonPrefixes = [] } = page
  if (IsTruncated === undefined) return 'does not say whether the listing is complete'
  if (IsTruncated && (!next || next === ContinuationToken)) return 'is truncated, but has no new continuation token'
  if (Contents.some(({ Size }) => Size === undefined)) return 'has an object without a size'
  const keys = [...Contents.map(({ Key }) => Key), ...CommonPrefixes.map((prefix) => prefix.Prefix)]
  return prefixProblem(keys, Prefix)
}

function uploadsProblem(page: ListMultipartUploadsOutput, input: ListMultipartUploadsRequest): string | null {
  const { IsTruncated, NextKeyMarker: key, NextUploadIdMarker: id, Uploads = [] } = page
  if (IsTruncated === true && (!key || (key === input.KeyMarker && id === input.UploadIdMarker)))
    return 'is truncated, but has no new marker'
  // Reject a listed upload that has no ID. An abort request without an upload ID would delete the object itself.
  if (Uploads.some(({ UploadId }) => !UploadId)) return 'has an upload without an ID'
  return prefixProblem(
    Uploads.map(({ Key }) => Key),
    input.Prefix ?? '',
  )
}

function prefixProblem(keys: readonly (string | undefined)[], prefix: string): string | null {
  return keys.every((key) => key !== undefined && stripPrefix(prefix, key) !== null)
    ? null
    : `has keys outside of the prefix ${prefix}`
}

/**
 * Strips the prefix from a listed key, or returns null if the key lacks it. Allows for MinIO versions that drop a
 * leading slash.
 */
export function stripPrefix(prefix: string, key: string): string | null {
  const start = [prefix, prefix.replace(/^\/+/, '')].find((candidate) => key.startsWith(candidate))
  return start === undefined ? null : key.slice(start.length)
}
