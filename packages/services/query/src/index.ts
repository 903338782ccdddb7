export { hexText, textOrBytes } from './decoding/plain-values.ts'
export { DECODERS, RecordDecoder, valueOf } from './decoding/record-decoder.ts'
export type {
  DecodedPart,
  DecodedRecord,
  DecoderName,
  DecoderOptions,
  PartValue,
  RecordPart,
} from './decoding/record-decoder.ts'
export { mergedRecords } from './reading/merged-records.ts'
export type { MergedRecords, Side } from './reading/merged-records.ts'
export { rangesOf } from './reading/ranges.ts'
export type { OffsetRange, TopicBounds } from './reading/ranges.ts'
export { bytesOf, copyOf } from './reading/sizes.ts'
export { readPage } from './reading/read-page.ts'
export type { Offsets, PageRequest, RecordPage } from './reading/read-page.ts'
export type { SqlValue } from './engine/messages.ts'
export type { QueryBounds } from './sql/bounds.ts'
export type { TopicSeen } from './sql/load.ts'
export { runQuery, withQuery } from './sql/query.ts'
export type { OpenQuery, QueryOptions, QueryResult, QueryRow, ResultLimits } from './sql/query.ts'
export { followQuery } from './sql/follow.ts'
export type { FollowOptions } from './sql/follow.ts'
export { csvRows, jsonRows, jsonValue, sqlText } from './sql/row-text.ts'
export { leaderNotes } from './notes.ts'
export type { Gap, ResultNote } from './notes.ts'
export { QueryLimitError } from './limits.ts'
export { FilterError } from './search/condition.ts'
export { compileFilter } from './search/filter.ts'
export type { RecordFilter } from './search/filter.ts'
export { TopicSearch } from './search/topic-search.ts'
export type { SearchOptions, SearchPosition, SearchState } from './search/topic-search.ts'
export { estimateQuery } from './sql/estimate.ts'
export type { EstimateOptions, TopicEstimate } from './sql/estimate.ts'
