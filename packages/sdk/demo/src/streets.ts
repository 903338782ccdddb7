/** Metres from one street to the next, and from one avenue to the next. */
export const BLOCK = 100
/** The highest street and avenue number. Numbering starts at 0. */
export const LAST_STREET = 39

/**
 * A point, in metres from the city's south-western corner. It lies on a street or an avenue, so at least one coordinate
 * is a multiple of `BLOCK`.
 */
export interface Point {
  readonly x: number
  readonly y: number
}

const ROWS = ['south', 'middle', 'north']
const COLUMNS = ['west', 'middle', 'east']

/** The districts of the city, which are of the same size. */
export const DISTRICTS: readonly string[] = ROWS.flatMap((row) => COLUMNS.map((column) => districtName(row, column)))

function districtName(row: string, column: string): string {
  if (row === column) return 'centre'
  return [row, column].filter((part) => part !== 'middle').join('-')
}

export function districtOf({ x, y }: Point): string {
  const third = (metres: number): number => Math.floor((3 * metres) / (BLOCK * (LAST_STREET + 1)))
  return DISTRICTS[3 * third(y) + third(x)] as string
}

/** The driving distance, in metres. */
export function distance(from: Point, to: Point): number {
  return Math.abs(to.x - from.x) + Math.abs(to.y - from.y)
}

/**
 * Returns a car's position after driving `metres` toward a corner, first along the street and then along the avenue.
 * Cars turn only at corners.
 */
export function drive(from: Point, to: Point, metres: number): Point {
  let { x, y } = from
  for (let left = metres; left > 0 && (x !== to.x || y !== to.y);) {
    // A car on an avenue between two streets must reach the next street before it can turn.
    const isOnAvenue = y % BLOCK !== 0
    const before = { x, y }
    if (x !== to.x && !isOnAvenue) x = towards(x, to.x, left)
    else y = towards(y, isOnAvenue && x !== to.x ? nextCorner(y, to.y) : to.y, left)
    left -= distance(before, { x, y })
  }
  return { x, y }
}

function towards(from: number, to: number, max: number): number {
  return from + Math.sign(to - from) * Math.min(max, Math.abs(to - from))
}

function nextCorner(from: number, to: number): number {
  return BLOCK * (to > from ? Math.ceil(from / BLOCK) : Math.floor(from / BLOCK))
}

/** The name of a corner, such as `12th Street and 3rd Avenue`. */
export function formatAddress({ x, y }: Point): string {
  return `${ordinal(y / BLOCK + 1)} Street and ${ordinal(x / BLOCK + 1)} Avenue`
}

function ordinal(number: number): string {
  const isTeen = Math.floor(number / 10) % 10 === 1
  const ending = isTeen ? undefined : ['th', 'st', 'nd', 'rd'][number % 10]
  return `${number}${ending ?? 'th'}`
}
