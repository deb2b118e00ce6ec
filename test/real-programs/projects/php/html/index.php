<?php
sleep((int) ($_GET["seconds"] ?? 0));
readfile(__DIR__ . "/index.html");
