/** The `skein` command: a thin client of the API, and the launcher of local clusters. */
import { createProgram } from "./program.ts";
import { runProgram } from "./run-program.ts";

void runProgram(createProgram);
