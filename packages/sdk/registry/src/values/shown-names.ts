import type { RecordFields } from './record-value.ts'

const NAMES = new WeakMap<RecordFields, ReadonlyMap<string, string>>()

/** For a decoded Protobuf message: the displayed name of each field by its declared name, where the two differ. */
export function shownNamesOf(message: RecordFields): ReadonlyMap<string, string> | undefined {
  return NAMES.get(message)
}

export function withShownNames(message: RecordFields, names: ReadonlyMap<string, string> | undefined): RecordFields {
  if (names !== undefined && names.size > 0) NAMES.set(message, names)
  return message
}
