/** An error in the response to a bulk request, or to one of its items. */
export interface ServerError {
  readonly type: string
  readonly reason: string
  readonly caused_by?: { readonly reason?: string }
  readonly header?: { readonly processor_type?: unknown }
}

/** The document cannot be parsed, does not fit the mapping, or has an invalid ID or version. */
const TYPES =
  /^(mapper|mapper_parsing|document_parsing|strict_dynamic_mapping|parse|parsing|json_parse|x_content_parse|not_x_content|action_request_validation)_exception$/

/** An `illegal_argument_exception` can also concern the index, so only these reasons count. */
const REASONS = [
  // An ingest processor misses a field, or cannot convert its value.
  /field \[|not present as part of path|unable to (convert|parse|find match)|Grok expressions|IP string literal/i,
  /immense term|DocValuesField|startOffset must|vector/i,
  /mapper (for )?\[|can't merge|cannot change|Inconsistency of field|Limit of (total|mapping|nested)/i,
  /field name|object field|(failed to|cannot) parse|out of range|timestamp field|document timestamp|\b_id\b/i,
]

/** These ingest processors also fail for valid documents while their model or database is unavailable. */
const DEPENDENT_PROCESSORS = /inference|embedding|sparse_encoding|enrich|geoip|ip2geo|ip_location/

/** Whether an error with the status 400 proves a fault of the document. The state of an index can cause it too. */
export function isDocumentFault({ type, reason, header }: ServerError): boolean {
  // The header names the ingest processor that has rejected the document, unless that has called a missing pipeline.
  if (header?.processor_type !== undefined && !DEPENDENT_PROCESSORS.test(JSON.stringify(header.processor_type)))
    return !/non-existent pipeline/.test(reason)
  if (type !== 'illegal_argument_exception') return TYPES.test(type)
  // Brackets enclose the names of indices and pipelines, which can contain any word.
  const wording = reason?.replaceAll(/\[[^\]]*\]/g, '[]') ?? ''
  return REASONS.some((known) => known.test(wording))
}
