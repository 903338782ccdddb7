/** Where tumbling and hopping windows begin and end. */
export interface WindowBounds {
  /** Returns the start of the latest window that contains `time`. */
  lastStart(time: number): number
  /** The start of the window before the one that begins at `start`. */
  startBefore(start: number): number
  endOf(start: number): number
  startOf(end: number): number
}

/**
 * Returns the bounds of windows that are `sizeMs` long and start every `everyMs`. The windows are aligned so that one
 * starts at `alignMs`.
 */
export function evenWindows(sizeMs: number, everyMs: number, alignMs: number): WindowBounds {
  return {
    lastStart(time) {
      const since = (time - alignMs) % everyMs
      return time - (since < 0 ? since + everyMs : since)
    },
    startBefore: (start) => start - everyMs,
    endOf: (start) => start + sizeMs,
    startOf: (end) => end - sizeMs,
  }
}
