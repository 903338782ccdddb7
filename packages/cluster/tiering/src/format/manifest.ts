import { IoError } from '@millrace/base'
import type { TierExtent } from '@millrace/metadata'
import { crc32c } from '@millrace/records'
import { type ObjectKind, parseObjectName } from './keys.ts'
import type { Manifest, RemoteSegment, RemoteSpan } from './types.ts'

const FORMAT = 1
const SPAN_NUMBERS = ['baseOffset', 'endOffset', 'bytes', 'maxTimestamp']
const NUMBERS: Readonly<Record<ObjectKind, readonly string[]>> = {
  segment: [...SPAN_NUMBERS, 'indexBytes', 'lastEpoch', 'uploadedMs'],
  page: [...SPAN_NUMBERS, 'segments'],
  manifest: ['partition', 'leaderEpoch', 'version', 'startOffset', 'endOffset', 'lastEpoch'],
}

type Fields = Readonly<Record<string, unknown>>

/** Encodes a manifest as JSON, with a format version and a checksum. */
export function encodeManifest(manifest: Manifest): Uint8Array {
  return encode('manifest', manifest)
}

/** Encodes a manifest page as JSON, with a format version and a checksum. */
export function encodePage(segments: readonly RemoteSegment[]): Uint8Array {
  return encode('page', { segments })
}

/** Decodes a manifest. Throws `IoError` EIO, naming `key`, if it is corrupt or has an unknown format. */
export function decodeManifest(bytes: Uint8Array, key = 'manifest'): Manifest {
  return decode(bytes, { kind: 'manifest', key }, (content) => {
    checkNumbers(content, 'manifest')
    check(typeof content['topic'] === 'string' && typeof content['topicId'] === 'string', 'it names no topic')
    const end = checkSpans(content['segments'], 'segment', checkSpans(content['pages'], 'page', 0))
    const manifest = content as unknown as Manifest
    check(end <= manifest.endOffset, `a segment ends at ${end}, above the end offset`)
    return manifest
  })
}

/** Decodes a manifest page. Throws `IoError` EIO, naming `key`, if it is corrupt or has an unknown format. */
export function decodePage(bytes: Uint8Array, key = 'page'): readonly RemoteSegment[] {
  return decode(bytes, { kind: 'page', key }, ({ segments }) => {
    check(checkSpans(segments, 'segment', 0) > 0, 'it is empty')
    return segments as RemoteSegment[]
  })
}

/**
 * Returns the summary of a manifest that the cluster metadata keeps in the partition's `TierHead`. `name` is the
 * manifest's object name.
 */
export function manifestExtent({ pages, segments, endOffset, lastEpoch }: Manifest, name: string): TierExtent {
  const count = pages.reduce((sum, page) => sum + page.segments, segments.length)
  return {
    manifest: name,
    endOffset,
    lastEpoch,
    bytes: totalSpanBytes(pages) + totalSpanBytes(segments),
    segments: count,
  }
}

/** The size of the record batches of all spans. */
export function totalSpanBytes(spans: readonly Pick<RemoteSpan, 'bytes'>[]): number {
  return spans.reduce((sum, { bytes }) => sum + bytes, 0)
}

function encode(kind: ObjectKind, content: object): Uint8Array {
  return jsonBytes({ format: FORMAT, crc32c: crc32c(jsonBytes(content)), [kind]: content })
}

function decode<T>(
  bytes: Uint8Array,
  { kind, key }: { kind: ObjectKind; key: string },
  read: (content: Fields) => T,
): T {
  try {
    const { format, crc32c: checksum, [kind]: content } = asFields(JSON.parse(new TextDecoder().decode(bytes)))
    check(format === FORMAT, `it has format ${JSON.stringify(format)}, and this release reads only format ${FORMAT}`)
    check(checksum === crc32c(jsonBytes(asFields(content))), 'its checksum does not match')
    return read(asFields(content))
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    throw new IoError('EIO', key, `invalid ${kind}: ${error.message}`)
  }
}

/** Validates a list of spans. Returns the end offset of the last one, or `from` if the list is empty. */
function checkSpans(spans: unknown, kind: ObjectKind, from: number): number {
  check(Array.isArray(spans), `it has no list of ${kind}s`)
  let end = from
  for (const span of spans as RemoteSpan[]) {
    checkNumbers(asFields(span), kind)
    check(typeof span.name === 'string' && parseObjectName(span.name)?.kind === kind, `a ${kind} has an invalid name`)
    check(span.baseOffset >= end && span.endOffset > span.baseOffset, `the offsets of ${span.name} are out of order`)
    end = span.endOffset
  }
  return end
}

function checkNumbers(fields: Fields, kind: ObjectKind): void {
  for (const name of NUMBERS[kind]) check(typeof fields[name] === 'number', `${name} of a ${kind} is not a number`)
}

function asFields(value: unknown): Fields {
  check(typeof value === 'object' && value !== null, 'an object is missing')
  return value as Fields
}

function check(isValid: boolean, problem: string): asserts isValid {
  if (!isValid) throw new SyntaxError(problem)
}

function jsonBytes(value: object): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value))
}
