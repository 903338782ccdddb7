// The errors that prove a fault of a document. The sink waits after any other error, because the state of an index can
// cause it too. `e2e/document-faults.test.ts` provokes each entry on a real server, or names its source.

/** An error in the response to a bulk request, or to one of its items. */
export interface ServerError {
  readonly type: string
  readonly reason: string
  readonly caused_by?: { readonly reason?: string }
  readonly header?: { readonly processor_type?: unknown }
}

/** The ingest processors `fail` and `dissect` have types of their own. No other fault has the status 500. */
const PROCESSOR_TYPES: readonly string[] = ['fail_processor_exception', 'find_match']

// A plain `mapper_exception` is not listed, because it reports that a busy cluster has not updated the mapping in time.
export const FAULT_TYPES: readonly string[] = [
  // The document cannot be parsed, does not fit the mapping, or has an invalid ID or version.
  'mapper_parsing_exception',
  'document_parsing_exception',
  'strict_dynamic_mapping_exception',
  'parse_exception',
  'x_content_parse_exception',
  'action_request_validation_exception',
  // The timestamp is unreadable, or outside of the writable indices of a time series data stream.
  'timestamp_error',
  ...PROCESSOR_TYPES,
]

/** These types can also concern the index or a pipeline, so only the listed words of their reasons count. */
export const FAULT_REASONS: Readonly<Record<string, readonly string[]>> = {
  script_exception: ['runtime error'],
  illegal_argument_exception: [
    // An ingest processor misses a field, or cannot convert its value. OpenSearch does not name the processor.
    ['field [', 'as part of path', 'unable to convert', 'unable to parse', 'unable to find match'],
    ['is not a boolean', 'is not a valid ipv4', 'ip string literal', 'grok expressions', 'urldecoder'],
    ['unmatched quote', 'quoted field', 'com.fasterxml.jackson.core', 'non-map fields', 'object field'],
    // Lucene cannot index a value.
    ['immense term', 'docvaluesfield', 'startoffset must', 'inconsistency of field', 'cannot change field'],
    // The document does not fit the mapping or the data stream.
    ['mapper [', "can't merge", 'limit of total', 'limit of mapping', 'limit of nested', 'field name'],
    ['mapper for [', 'vector', 'timestamp field', 'document timestamp'],
  ].flat(),
}

/** These ingest processors also fail for valid documents while their model or database is unavailable. */
const DEPENDENT_PROCESSORS = /inference|embedding|sparse_encoding|enrich|geoip|ip2geo|ip_location/

export function isDocumentFault(status: number, { type, reason, header }: ServerError): boolean {
  if (status !== 400) return status === 500 && PROCESSOR_TYPES.includes(type)
  // Elasticsearch names the ingest processor that has rejected the document, unless that has called a missing pipeline.
  if (header?.processor_type !== undefined && !DEPENDENT_PROCESSORS.test(JSON.stringify(header.processor_type)))
    return !/non-existent pipeline/.test(reason)
  // Brackets enclose the names of indices and pipelines, which can contain any word.
  const wording = reason?.replaceAll(/\[[^\]]*\]/g, '[]').toLowerCase() ?? ''
  return FAULT_TYPES.includes(type) || FAULT_REASONS[type]?.some((words) => wording.includes(words)) === true
}
