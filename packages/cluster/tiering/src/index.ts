export type * from './format/types.ts'
export * from './format/keys.ts'
export * from './format/manifest.ts'
export type { AbortedRange } from './format/segment-index.ts'
export {
  decodeSegmentObject,
  type SegmentFields,
  type SegmentObject,
  SegmentObjectWriter,
} from './format/segment-object.ts'
export { ManifestCache } from './read/manifest-cache.ts'
