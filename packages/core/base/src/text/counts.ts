/** An integer with separators: `48,211,906`. */
export function countText(count: number): string {
  return count.toLocaleString('en-US')
}

/** Formats a count with its noun: `1 group`, `217 groups`. */
export function pluralize(count: number, singular: string, many = `${singular}s`): string {
  return `${countText(count)} ${count === 1 ? singular : many}`
}

/** Joins items as an English list: `1`, `1 and 2`, `1, 2 and 3`. */
export function listText(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join('') : `${items.slice(0, -1).join(', ')} and ${items.at(-1)}`
}
