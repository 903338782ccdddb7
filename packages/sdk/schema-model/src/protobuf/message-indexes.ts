// A record identifies its message by its index in the file, and a nested one by an index on each level. In a compiled file each map and group is a nested message,
// too, whose position cannot be derived from the text. So the text of a compiled file notes a message's index in a comment wherever counting could give another.
import { type Enum, allFields, mapTypes, type Message, type ProtoFile } from './syntax.ts'

const NOTE = /^Message index: (\d+)$/m
const NOTE_IN_TEXT = /^ *\/\/ Message index: \d+\n/gm

/** The position of a message. Producers that count maps and groups differently give it an index within the given range. */
export interface MessagePosition {
  readonly name: string
  readonly index: number
  readonly least: number
  readonly most: number
  readonly nested: readonly MessagePosition[]
}

/** The messages of a file. */
export function messagePositions({ types }: ProtoFile): readonly MessagePosition[] {
  return filterMessages(types).map((message, index) => locateMessage(message, { index, least: index, most: index }))
}

/** Without notes the groups are first, as in the text that registries return, and maps do not count. */
function locateMessage(message: Message, position: Pick<MessagePosition, 'index' | 'least' | 'most'>): MessagePosition {
  const groups = groupMessages(message)
  const hidden = groups.length + allFields(message).filter(({ type }) => mapTypes(type) !== null).length
  const declared = filterMessages(message.types)
  const noted = declared.map((one, at) => notedIndex(one) ?? groups.length + at)
  // Somebody may have added a message to a text with notes.
  const indexes = new Set(noted).size === noted.length ? noted : declared.map((_, at) => groups.length + at)
  const taken = new Set(indexes)
  const free = Array.from({ length: groups.length + declared.length }, (_, at) => at).filter((at) => !taken.has(at))
  const nested = [
    ...groups.map((one, at) =>
      locateMessage(one, { index: free[at] ?? at, least: 0, most: hidden + declared.length - 1 }),
    ),
    ...declared.map((one, at) => locateMessage(one, { index: indexes[at] ?? at, least: at, most: at + hidden })),
  ]
  return { name: message.name, ...position, nested }
}

/** The types, each message with a note of its position among them unless it has one. */
export function withIndexes(types: readonly (Message | Enum)[]): readonly (Message | Enum)[] {
  let index = -1
  return types.map((type) => {
    if (type.kind === 'enum') return type
    index++
    return notedIndex(type) === null ? { ...type, comment: `${type.comment}\nMessage index: ${index}`.trim() } : type
  })
}

/** The message without the notes that counting makes redundant. Next to maps none is redundant, because maps may or may not be counted. */
export function withNeededIndexes(message: Message): Message {
  if (allFields(message).some(({ type }) => mapTypes(type) !== null)) return message
  let index = groupMessages(message).length
  const types = message.types.map((type) =>
    type.kind === 'message' && notedIndex(type) === index++ ? { ...type, comment: plainComment(type.comment) } : type,
  )
  return { ...message, types }
}

/** A comment without the note. */
export function plainComment(comment: string): string {
  return comment.replace(NOTE, '').trim()
}

/** The text of a file as stored by registries that wrote no notes. */
export function withoutIndexes(text: string): string {
  return text.replaceAll(NOTE_IN_TEXT, '')
}

/** Null without a note. */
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
