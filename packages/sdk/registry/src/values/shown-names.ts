import type { RecordFields } from './record-value.ts'

const NAMES = new WeakMap<RecordFields, ReadonlyMap<string, string>>()

/** Maps the declared field names of a decoded Protobuf message to their displayed names, where the two differ. */
export function shownNamesOf(message: RecordFields): ReadonlyMap<string, string> | undefined {
  return NAMES.get(message)
}

export function withShownNames(message: RecordFields, names: ReadonlyMap<string, string> | undefined): RecordFields {
  if (names !== undefined && names.size > 0) NAMES.set(message, names)
  return message
}
