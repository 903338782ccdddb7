import { html, type Markup, pluralize, speedText } from '@millrace/base'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { buildUrl, messagesPath } from '../page.ts'
import { type Box, BOX_HEIGHT, computeLayout, type EdgeRoute } from './layout.ts'
import type { Program } from './program.ts'

/** The maximum number of boxes in a readable graph. */
export const MAX_BOXES = 300
const BOX_WIDTH = 127
const COLUMN_WIDTH = 148
const TOP = 24
const TONES = ['', 'warn', 'err']
/** How many characters fit in a box. */
const MAX_CHARACTERS = 17
const MAX_OF_TOPIC = 21
const MAX_SMALL = 21
const PADDING = 9
/** SVG attributes that squeeze a long topic name into its box, in any font. */
const CONDENSED = html`textLength="${BOX_WIDTH - 2 * PADDING}" lengthAdjust="spacingAndGlyphs"`

/** The part of the pipeline that is drawn. */
export interface Part {
  readonly programs: readonly Program[]
  /** What was left out because the picture would be too large; null if nothing was. */
  readonly left: 'readers' | 'healthy' | 'most' | null
}

/**
 * Reduces the graph to a readable size. Healthy consumer groups and producers are dropped first. If the graph is still
 * too large, only the failed programs and the programs upstream of them are kept.
 */
export function selectSubgraph(programs: readonly Program[]): Part {
  const fits = (some: readonly Program[]): boolean => some.length + topicsOf(some).size <= MAX_BOXES
  if (fits(programs)) return { programs, left: null }
  const main = programs.filter(({ kind, tone }) => kind !== 'readers' || tone !== '')
  if (main.length > 0 && fits(main)) return { programs: main, left: 'readers' }
  const ways = withUpstream(
    programs.filter(({ tone }) => tone === 'err'),
    programs,
  )
  if (ways.length > 0 && fits(ways)) return { programs: ways, left: 'healthy' }
  const chosen: Program[] = []
  const topics = new Set<string>()
  for (const program of ways.length > 0 ? ways : programs) {
    const more = [...program.reads, ...program.writes].filter((topic) => !topics.has(topic))
    if (chosen.length + 1 + topics.size + more.length > MAX_BOXES) continue
    chosen.push(program)
    for (const topic of more) topics.add(topic)
  }
  return { programs: chosen, left: 'most' }
}

function topicsOf(programs: readonly Program[]): ReadonlySet<string> {
  return new Set(programs.flatMap(({ reads, writes }) => [...reads, ...writes]))
}

/** Returns these programs and all programs upstream of them. */
function withUpstream(ends: readonly Program[], all: readonly Program[]): readonly Program[] {
  const writers = new Map<string, Program[]>()
  for (const program of all)
    for (const topic of program.writes) writers.set(topic, [...(writers.get(topic) ?? []), program])
  const found = new Set(ends)
  // Iterating a set also visits the elements added during the iteration.
  for (const program of found)
    for (const topic of program.reads) for (const writer of writers.get(topic) ?? []) found.add(writer)
  return [...found]
}

/** Draws programs and topics from the sources on the left to the sinks on the right. */
export function renderPicture(programs: readonly Program[], snapshot: ClusterSnapshot): Markup {
  const byId = new Map(programs.map((program) => [program.id, program]))
  const topics = [...topicsOf(programs)]
  const edges = programs.flatMap(({ id, reads, writes }) => [
    ...writes.map((topic) => ({ from: id, to: topicId(topic) })),
    ...reads.map((topic) => ({ from: topicId(topic), to: id })),
  ])
  const nodes = [
    ...programs.map(({ id }) => ({ id, isTopic: false })),
    ...topics.map((topic) => ({ id: topicId(topic), isTopic: true })),
  ]
  const layout = computeLayout({ nodes, edges })
  if (layout === null)
    return html`<p class="note">The graph has too many edges to draw. The table lists everything.</p>`
  const { boxes, ways, columns, height } = layout
  const toneOf = ({ from, to }: EdgeRoute): string => (byId.get(to) ?? byId.get(from))?.tone ?? ''
  // Draw the edges that need attention last, so that they are on top.
  const sorted = ways.toSorted((a, b) => TONES.indexOf(toneOf(a)) - TONES.indexOf(toneOf(b)))
  return html`<div class="pic" tabindex="0" role="region" aria-label="Pipeline">
    <svg
      class="pipe"
      width="${columns * COLUMN_WIDTH - COLUMN_WIDTH + BOX_WIDTH + 2}"
      height="${height + TOP + 2}"
      role="group"
      aria-label="From sources to sinks. The table below has the same information."
    >
      ${Array.from({ length: columns }, (_, at) => html`<text class="head" x="${left(at)}" y="10">${columnHeading(at, columns)}</text>`)}
      ${sorted.map((way) => html`<path class="${toneOf(way)}" d="${edgePath(way)}" />`)}
      ${boxes.map((box) => {
        const program = byId.get(box.id)
        return program === undefined ? topicBox(box, snapshot) : programBox(box, program)
      })}
    </svg>
  </div>`
}

function topicId(topic: string): string {
  return `topic ${topic}`
}

function left(column: number): number {
  return 1 + column * COLUMN_WIDTH
}

function columnHeading(column: number, columns: number): string {
  if (column % 2 === 1) return 'Topics'
  if (column === 0) return 'Sources'
  return column === columns - 1 ? 'Sinks' : 'Applications'
}

/** Returns an edge's SVG path, which runs straight through columns and curves between them. */
function edgePath({ points }: EdgeRoute): string {
  const [first, ...rest] = points
  if (first === undefined) return ''
  let y = first.y + TOP
  let path = `M${left(first.column) + BOX_WIDTH} ${y}`
  for (const [at, point] of rest.entries()) {
    const [from, to] = [left(point.column - 1) + BOX_WIDTH, left(point.column)]
    const next = point.y + TOP
    const middle = (from + to) / 2
    path += next === y ? `H${to}` : `C${middle} ${y} ${middle} ${next} ${to} ${next}`
    if (at < rest.length - 1) path += `H${to + BOX_WIDTH}`
    y = next
  }
  return path
}

function programBox({ column, y }: Box, { name, kind, tone, tasks, about, address }: Program): Markup {
  const text = tone === '' ? [about.split(',')[0], tasks].filter((part) => part !== '').join(', ') : tasks
  return html`<a href="${address}"
    ><g class="${tone} ${kind === 'readers' ? 'prog' : ''}">
      <title>${name}: ${about}, ${tasks}</title>
      <rect rx="3" x="${left(column)}" y="${y + TOP - BOX_HEIGHT / 2}" width="${BOX_WIDTH}" height="${BOX_HEIGHT}" />
      <text x="${left(column) + PADDING}" y="${y + TOP - 3}">${short(name, MAX_CHARACTERS)}</text>
      <text class="sub" x="${left(column) + PADDING}" y="${y + TOP + 12}">${short(text, MAX_SMALL)}</text>
    </g></a
  >`
}

function topicBox({ id, column, y, isRepeated }: Box, { topics }: ClusterSnapshot): Markup {
  const name = id.slice(topicId('').length)
  const { writtenPerSecond = null, recordsPerSecond = null } = topics.get(name) ?? {}
  const speed =
    writtenPerSecond === null
      ? recordsPerSecond === null
        ? ''
        : `${pluralize(Math.round(recordsPerSecond), 'record')}/s`
      : speedText(writtenPerSecond)
  return html`<a href="${buildUrl(messagesPath(name))}"
    ><g class="topic">
      <title>${name}</title>
      <rect rx="12" x="${left(column)}" y="${y + TOP - BOX_HEIGHT / 2}" width="${BOX_WIDTH}" height="${BOX_HEIGHT}" />
      <text x="${left(column) + PADDING}" y="${y + TOP - 3}" ${name.length > MAX_CHARACTERS && CONDENSED}
        >${short(name, MAX_OF_TOPIC)}</text
      >
      <text class="sub" x="${left(column) + PADDING}" y="${y + TOP + 12}"
        >${isRepeated ? 'cycle, see left' : speed}</text
      >
    </g></a
  >`
}

/** Shortens a name in the middle, because names often differ only at the end. */
function short(text: string, max: number): string {
  if (text.length <= max) return text
  const start = Math.ceil((max - 1) / 2)
  return `${text.slice(0, start)}…${text.slice(start + 1 - max)}`
}
