<?php
$digests = array_map(fn ($path) => hash_file("sha256", $path), glob(__DIR__ . "/uploads/*"));
echo json_encode(["replica" => gethostname(), "digests" => $digests]);
