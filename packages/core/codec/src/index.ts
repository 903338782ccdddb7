export { AbsentFieldError, DecodeError, EncodeError, TooManyElementsError } from './errors.ts'
export { between, ignorable, since, tagged, until } from './fields.ts'
export { decode, decodeFrom, encode, encodeTo, encodeToBytes, message } from './message.ts'
export type { Message, Schema } from './message.ts'
export { bool, float64, int16, int32, int64, int8, uint16, uint32, uuid } from './primitives.ts'
export { Reader } from './reader.ts'
export type { DecodeLimits } from './reader.ts'
export {
  decodeKey,
  decodeRecord,
  decodeVersioned,
  encodeKey,
  encodeRecord,
  encodeVersioned,
  record,
  recordRegistry,
} from './record.ts'
export type { RecordRegistry, RecordSchema } from './record.ts'
export {
  array,
  bytes,
  nullable,
  nullableArray,
  nullableBytes,
  nullableRecords,
  nullableSince,
  nullableString,
  records,
  string,
} from './sequences.ts'
export { decodeInSteps, encodedList } from './steps.ts'
export { nullableStruct, struct } from './struct.ts'
// These types are exported because the generated declaration files of other packages refer to some of them.
export type { Binding, Codec, Field, FieldMap, StructOf, Type, TypeKind, Typed, TypeOf } from './type.ts'
export { Writer } from './writer.ts'
export { asciiText, decodeUtf8, encodeUtf8, isAsciiText } from './utf8.ts'
