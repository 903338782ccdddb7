// A Protobuf record identifies its message type by the type's position in the .proto file, with one index per level of
// nesting.
//
// In a compiled descriptor, maps and groups take up indexes too. The .proto text does not show which ones, so counting
// the messages in the text can give a wrong index. When text is generated from a descriptor, each affected message
// therefore gets an "index note": a comment such as `Message index: 2`.
import { type Enum, allFields, mapTypes, type Message, type ProtoFile } from './syntax.ts'

const NOTE = /^Message index: (\d+)$/m
const NOTE_IN_TEXT = /^ *\/\/ Message index: \d+\n/gm

/**
 * The index of a message type among its siblings. Producers differ in whether they count maps and groups as messages,
 * so a record may refer to this type by any index from `least` to `most`.
 */
export interface MessagePosition {
  readonly name: string
  readonly index: number
  readonly least: number
  readonly most: number
  readonly nested: readonly MessagePosition[]
}

export function messagePositions({ types }: ProtoFile): readonly MessagePosition[] {
  return filterMessages(types).map((message, index) => locateMessage(message, { index, least: index, most: index }))
}

/**
 * Computes the indexes of the messages nested in `message`. A `Message index: N` comment takes precedence. Otherwise
 * groups are numbered first and maps are not counted, as in the text that registries return.
 */
function locateMessage(message: Message, position: Pick<MessagePosition, 'index' | 'least' | 'most'>): MessagePosition {
  const groups = groupMessages(message)
  const hidden = groups.length + allFields(message).filter(({ type }) => mapTypes(type) !== null).length
  const declared = filterMessages(message.types)
  const noted = declared.map((child, at) => notedIndex(child) ?? groups.length + at)
  // Ignore the indexes noted in comments if two messages would get the same index. That can happen when a user adds a
  // message to generated .proto text.
  const indexes = new Set(noted).size === noted.length ? noted : declared.map((_, at) => groups.length + at)
  const taken = new Set(indexes)
  const free = Array.from({ length: groups.length + declared.length }, (_, at) => at).filter((at) => !taken.has(at))
  const nested = [
    ...groups.map((group, at) =>
      locateMessage(group, { index: free[at] ?? at, least: 0, most: hidden + declared.length - 1 }),
    ),
    ...declared.map((child, at) => locateMessage(child, { index: indexes[at] ?? at, least: at, most: at + hidden })),
  ]
  return { name: message.name, ...position, nested }
}

/** Adds a `Message index: N` comment to each message that does not have one yet. */
export function withIndexes(types: readonly (Message | Enum)[]): readonly (Message | Enum)[] {
  let index = -1
  return types.map((type) => {
    if (type.kind === 'enum') return type
    index++
    return notedIndex(type) === null ? { ...type, comment: `${type.comment}\nMessage index: ${index}`.trim() } : type
  })
}

/**
 * Removes redundant `Message index: N` comments: those where counting the nested messages also gives N. If `message`
 * has a map field, all of them are kept, because producers disagree on whether to count maps.
 */
export function withNeededIndexes(message: Message): Message {
  if (allFields(message).some(({ type }) => mapTypes(type) !== null)) return message
  let index = groupMessages(message).length
  const types = message.types.map((type) =>
    type.kind === 'message' && notedIndex(type) === index++ ? { ...type, comment: plainComment(type.comment) } : type,
  )
  return { ...message, types }
}

/** Removes the index note from a comment. */
export function plainComment(comment: string): string {
  return comment.replace(NOTE, '').trim()
}

/** Removes all `Message index: N` comments. The result is the text that older registries stored. */
export function withoutIndexes(text: string): string {
  return text.replaceAll(NOTE_IN_TEXT, '')
}

/** Returns the index noted in the message's comment, or null if there is none. */
export function notedIndex({ comment }: Message): number | null {
  const index = NOTE.exec(comment)?.[1]
  return index === undefined ? null : Number(index)
}

function filterMessages(types: readonly (Message | Enum)[]): readonly Message[] {
  return types.filter((type) => type.kind === 'message')
}

function groupMessages({ oneofs, fields }: Message): readonly Message[] {
  return [...oneofs.flatMap((oneof) => oneof.fields), ...fields].flatMap(({ group }) => group ?? [])
}
