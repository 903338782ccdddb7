/**
 * A potentially long computation, such as a comparison with many versions. It yields before each costly step, so that
 * other requests can run. Results are cached, so a rerun yields only for new work.
 */
export type Work<T> = Generator<void, T>
