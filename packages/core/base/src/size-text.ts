/** A size with three digits, such as `1.25 GB`. */
export function sizeText(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB']
  let at = 0
  let size = bytes
  while (size >= 999.5 && at < units.length - 1) {
    size /= 1_000
    at++
  }
  return `${at === 0 ? size : Number(size.toPrecision(3))} ${units[at]}`
}
