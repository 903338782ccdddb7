// A record identifies its message type by its index in the file, with one index per level of nesting.
//
// In a compiled file, each map and group also counts as a nested message, and its position cannot be derived from the
// text. So the text generated from a compiled file has an index note: a comment that states a message's index wherever
// counting could get it wrong.
import { type Enum, allFields, mapTypes, type Message, type ProtoFile } from './syntax.ts'

const NOTE = /^Message index: (\d+)$/m
const NOTE_IN_TEXT = /^ *\/\/ Message index: \d+\n/gm

/**
 * The index of a message. Producers that count maps and groups differently may use any index from `least` to `most`.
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
 * Computes the indexes of nested messages. If there are no index notes, groups come first (as in the text that
 * registries return) and maps are not counted.
 */
function locateMessage(message: Message, position: Pick<MessagePosition, 'index' | 'least' | 'most'>): MessagePosition {
  const groups = groupMessages(message)
  const hidden = groups.length + allFields(message).filter(({ type }) => mapTypes(type) !== null).length
  const declared = filterMessages(message.types)
  const noted = declared.map((child, at) => notedIndex(child) ?? groups.length + at)
  // Indexes can collide if a user has added a message to a text with index notes. The notes are then ignored.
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

/** Adds an index note to each message that does not have one yet. */
export function withIndexes(types: readonly (Message | Enum)[]): readonly (Message | Enum)[] {
  let index = -1
  return types.map((type) => {
    if (type.kind === 'enum') return type
    index++
    return notedIndex(type) === null ? { ...type, comment: `${type.comment}\nMessage index: ${index}`.trim() } : type
  })
}

/**
 * Removes the index notes that can be derived by counting. A message with a map keeps all of its notes, because
 * producers disagree on whether maps count.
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

/** Removes all index notes, which yields the text that older registries stored. */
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
