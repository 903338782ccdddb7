/**
 * Runs a node callback, and rethrows its error as an uncaught exception. Otherwise the transport's promises and event
 * handlers would treat the error as a stream failure.
 */
export function runCallback(callback: () => void): void {
  try {
    callback()
  } catch (error) {
    process.nextTick(() => {
      throw error
    })
  }
}
